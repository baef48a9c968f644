package policy_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-secrets/coffer/core/policy"
)

// templateValues meet the letters that rules and paths are drawn of, in both cases.
var templateValues = map[string]string{"x": "a", "y": "ab", "z": "A"}

func resolveValue(expr string) (string, bool) {
	value, ok := templateValues[expr]
	return value, ok
}

// templatedPolicy draws a policy with templates, and the same with their values written out.
func (d draw) templatedPolicy() (templated, written string) {
	for range 1 + d.IntN(8) {
		with := strings.Split(d.rule(), "/")
		without := slices.Clone(with)
		for i := range with {
			switch name := d.pick("x", "y", "z"); d.IntN(6) {
			case 0:
				with[i], without[i] = "{{"+name+"}}", templateValues[name]
			case 1:
				with[i] = strings.ToUpper(with[i])
				without[i] = with[i]
			}
		}
		caps := d.capabilities()
		templated += block(strings.Join(with, "/"), caps)
		written += block(strings.Join(without, "/"), caps)
	}
	return templated, written
}

// describe tells a rule, and the blocks that it comes from in any order.
func describe(r *policy.Rule) string {
	if r == nil {
		return "none"
	}
	var from []string
	for _, s := range r.Sources {
		from = append(from, fmt.Sprint(s.Policy, s.Line))
	}
	slices.Sort(from)
	return fmt.Sprint(r.Path(), r.Capabilities(), from)
}

// answers are all that an ACL tells about a path.
func answers(a *policy.ACL, path string) []any {
	e := a.Explain(request("read", path, nil))
	dir, _, _ := strings.Cut(path, "/")
	all := []any{e.Allowed, e.Reason, describe(e.Rule), a.Capabilities(path), a.HasAccessBelow(dir + "/"), a.Spelled(dir + "/")}
	for _, lost := range e.Lost {
		all = append(all, describe(lost))
	}
	return all
}

// TestLayersDecideAsOne: policies that are added one by one, and templates that are filled on
// top, come to the same as all of them written out and merged at once, also where names fold.
func TestLayersDecideAsOne(t *testing.T) {
	t.Parallel()
	seeded(t, 300, func(d draw) {
		templated, written := make([]string, 3), make([]string, 3)
		for i := range templated {
			templated[i], written[i] = d.templatedPolicy()
		}
		list := parse(t, templated...)
		shared := policy.Compile(list[1:2], nil).With([]*policy.Policy{list[0], list[2]})
		before := shared.Resultant()
		layered, flat := shared.Filled(resolveValue), policy.Compile(parse(t, written...), nil)
		for _, folds := range []policy.Folds{{}, {At: 1}, {Skip: 1, At: 3}} {
			got, want := layered.For(folds), flat.For(folds)
			if !reflect.DeepEqual(got.Resultant(), want.Resultant()) {
				t.Errorf("%v: the rules are %v, want %v", folds, got.Resultant(), want.Resultant())
			}
			for range 20 {
				if path := d.path(); !reflect.DeepEqual(answers(got, path), answers(want, path)) {
					t.Errorf("%v, %q: %v, want %v\n%s", folds, path, answers(got, path), answers(want, path), strings.Join(templated, "--\n"))
				}
			}
		}
		if !reflect.DeepEqual(shared.Resultant(), before) {
			t.Error("one caller's templates changed the rules that others share")
		}
	})
}

// TestCallersShareRules: the ACL of a caller costs its templates, however many other rules it has.
func TestCallersShareRules(t *testing.T) {
	t.Parallel()
	own := block("home/{{x}}/*", []string{"read"})
	var many strings.Builder
	for i := range 1000 {
		many.WriteString(block(fmt.Sprintf("team/T%d/*", i), []string{"read"}))
	}
	shared := policy.Compile(parse(t, own, many.String()), nil)
	caller := shared.Filled(resolveValue)
	if alone := policy.Compile(parse(t, own), resolveValue); caller.Bytes() != alone.Bytes() {
		t.Errorf("%d bytes beside many rules, %d without", caller.Bytes(), alone.Bytes())
	}
	for path, folds := range map[string]policy.Folds{"team/T7/a": {}, "team/t7/a": {Skip: 1, At: 1}} {
		r := &policy.Request{Path: path, Folds: folds, Op: policy.Read}
		if got := caller.Allow(r); !got.Allowed || got.Rule != shared.Allow(r).Rule {
			t.Errorf("%s: %+v, by a rule that is not the shared one", path, got)
		}
	}
}

// TestLayersKeepParameters: a caller's own rule adds to the constraints of a shared one, for that
// caller alone.
func TestLayersKeepParameters(t *testing.T) {
	t.Parallel()
	shared := policy.Compile(parse(t,
		`path "kv/a" { capabilities = ["update"] allowed_parameters = { "n" = ["1"] } required_parameters = ["n"] }`,
		`path "kv/{{x}}" { capabilities = ["update"] allowed_parameters = { "n" = ["2"] "m" = [] } }`), nil)
	caller := shared.Filled(resolveValue)
	for text, want := range map[string][2]bool{
		`{"n":"1"}`: {true, true}, `{"n":"2"}`: {false, true}, `{"n":"1","m":"x"}`: {false, true},
		`{"n":"3"}`: {false, false}, `{"m":"x"}`: {false, false},
	} {
		r := request("update", "kv/a", []with{body(text)})
		if got := [2]bool{shared.Allow(r).Allowed, caller.Allow(r).Allowed}; got != want {
			t.Errorf("%s is allowed to others and to the caller: %v, want %v", text, got, want)
		}
	}
}
