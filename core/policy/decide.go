package policy

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coffer-secrets/coffer/engines/schema"
)

// Request is what shall be decided on.
type Request struct {
	// Path is canonical; that of a folder ends in a slash. Folds are its names that
	// count in any letter case.
	Path  string
	Folds Folds
	// Twins are other paths to the same object, whose denies hold too.
	Twins []Path
	// Op is the one capability that the operation needs.
	Op Capability
	// WrapTTL is how long the answer shall be wrapped; 0 for not at all.
	WrapTTL time.Duration
	// Inputs, if set, lists the parameters. Without it they are the members of the
	// body, Parameters, and those of the query string.
	Inputs     func() []schema.Parameter
	Parameters map[string]json.RawMessage
	Query      url.Values
}

// Reason says why a request was denied. It is empty if it was not.
type Reason string

// The reasons.
const (
	ReasonNoRule     Reason = "no rule is for this path"
	ReasonDeny       Reason = "a rule denies this path"
	ReasonCapability Reason = "the rule for this path does not give the capability"
	ReasonWrapping   Reason = "the rule for this path asks for another wrapping TTL"
	ReasonRequired   Reason = "the rule for this path requires a parameter that is missing"
	ReasonParameters Reason = "the rule for this path does not allow a parameter or its value"
)

// Decision is the answer to a request, with its reasons.
type Decision struct {
	Allowed bool
	// Root says that a root policy allowed it, Sudo that the rule gives sudo.
	Root bool
	Sudo bool
	// Rule is the one that decided; nil if there is none, or for root.
	Rule   *Rule
	Reason Reason
}

// Allow decides on a request.
func (a *ACL) Allow(r *Request) Decision {
	if a.root {
		return Decision{Allowed: true, Root: true, Sudo: true}
	}
	a = a.For(r.Folds)
	rule := a.find(r.Path)
	if rule == nil {
		return Decision{Reason: ReasonNoRule}
	}
	d := Decision{Rule: rule, Sudo: rule.caps&Sudo != 0, Reason: rule.judge(r)}
	if d.Reason == "" {
		if by := a.deniedElsewhere(r); by != nil {
			d.Rule, d.Reason = by, ReasonDeny
		}
	}
	d.Allowed = d.Reason == ""
	return d
}

// deniedElsewhere returns the rule that denies the request by another path to the
// same object, or nil.
func (a *ACL) deniedElsewhere(r *Request) *Rule {
	for _, twin := range r.Twins {
		rule := a.For(twin.Folds).find(twin.Text)
		if rule == nil {
			continue
		}
		if rule.caps&Deny != 0 {
			return rule
		}
		if len(rule.denied) > 0 {
			given, once := r.inputs()
			if !once || rule.deniesAny(given) {
				return rule
			}
		}
	}
	return nil
}

// judge returns why a rule denies a request, or "".
func (r *Rule) judge(q *Request) Reason {
	switch {
	case r.caps&Deny != 0:
		return ReasonDeny
	case q.Op == 0 || r.caps&q.Op != q.Op:
		return ReasonCapability
	case r.maxWrap > 0 && (q.WrapTTL <= 0 || q.WrapTTL > r.maxWrap), r.minWrap > 0 && q.WrapTTL < r.minWrap:
		return ReasonWrapping
	case !r.restricts():
		return ""
	}
	given, once := q.inputs()
	if !once {
		return ReasonParameters
	}
	return r.refuses(given, q.Op&(Create|Update|Patch|Read) != 0)
}

// inputs are the parameters of the request. Where only its text is known, it is
// false if a name came twice: which of the two an engine takes is not to be guessed
// here.
func (q *Request) inputs() (list []schema.Parameter, once bool) {
	if q.Inputs == nil {
		seen := make(map[string]bool, len(q.Parameters)+len(q.Query))
		once = true
		q.sent(func(p schema.Parameter) {
			name := strings.ToLower(p.Name)
			once = once && !seen[name]
			seen[name] = true
			list = append(list, p)
		})
		return list, once
	}
	read := q.Inputs()
	list = read
	q.sent(func(p schema.Parameter) {
		if slices.ContainsFunc(read, func(r schema.Parameter) bool { return r.Name == p.Name || slices.Contains(r.Older, p.Name) }) {
			return
		}
		// The engine does not read it, so it gives nothing that is required. A rule
		// against sending it still holds.
		p.Blank = true
		list = append(list, p)
	})
	return list, true
}

// sent lists the parameters of the body and the query. Those that only say which operation
// is meant, or which page of a listing, do not count.
func (q *Request) sent(yield func(p schema.Parameter)) {
	for name, value := range q.Parameters {
		yield(schema.JSONParameter(name, value))
	}
	lists := q.Op&(List|Scan) != 0
	for name, values := range q.Query {
		if name == "list" || name == "scan" || name == "help" || lists && (name == "after" || name == "limit") {
			continue
		}
		// A name given several times makes a list, of which all counts.
		var given any = values
		if len(values) == 1 {
			given = values[0]
		}
		value, err := json.Marshal(given)
		if err != nil {
			value = json.RawMessage("null") // texts always marshal
		}
		yield(schema.JSONParameter(name, value))
	}
}

// Explanation is a decision with the rules that matched too and lost.
type Explanation struct {
	Decision
	Lost []*Rule
}

// Explain decides as Allow does, and tells more.
func (a *ACL) Explain(r *Request) Explanation {
	e := Explanation{Decision: a.Allow(r)}
	if list := a.matching(r.Path); len(list) > 0 {
		e.Lost = list[1:]
	}
	return e
}

// Sudo reports whether the rule for a path gives sudo.
func (a *ACL) Sudo(path string) bool {
	if a.root {
		return true
	}
	rule := a.find(path)
	return rule != nil && rule.caps&(Sudo|Deny) == Sudo
}

// Denies reports whether a rule denies a path, whatever is asked of it.
func (a *ACL) Denies(path string) bool {
	if a.root {
		return false
	}
	rule := a.find(path)
	return rule != nil && rule.caps&Deny != 0
}

// Hides reports whether a rule keeps the names in a folder from who may scan what is
// above it: it denies the folder, or gives neither list nor scan there.
func (a *ACL) Hides(folder string) bool {
	if a.root {
		return false
	}
	rule := a.find(folder)
	return rule != nil && (rule.caps&Deny != 0 || rule.caps&(List|Scan) == 0)
}

// Capabilities lists what may be done on a path: "root", "deny", or the names
// of capabilities, sorted.
func (a *ACL) Capabilities(path string) []string {
	if a.root {
		return []string{Root}
	}
	rule := a.find(path)
	if rule == nil {
		return Capability(0).Names()
	}
	return rule.caps.Names()
}

// CapabilitiesOf is Capabilities for a path with names that fold, and other paths to
// the same object, whose denies hold too.
func (a *ACL) CapabilitiesOf(path Path, twins []Path) []string {
	if !a.root && slices.ContainsFunc(twins, func(twin Path) bool { return a.For(twin.Folds).Denies(twin.Text) }) {
		return Deny.Names()
	}
	return a.For(path.Folds).Capabilities(path.Text)
}

// HasAccessBelow reports whether anything may be done with a folder, whose path
// ends in a slash, or with something below it.
func (a *ACL) HasAccessBelow(dir string) bool {
	if a.root {
		return true
	}
	decides := a.find(dir)
	if decides != nil && decides.gives() {
		return true
	}
	for rule := range a.rules() {
		if !rule.gives() || !rule.reaches(dir) {
			continue
		}
		// A glob that decides on the folder does so on all below it, but for
		// what a more specific rule is for.
		if decides == nil || !decides.glob || rule.order(&decides.pattern) > 0 {
			return true
		}
	}
	return false
}

// gives reports whether the rule allows anything.
func (r *Rule) gives() bool { return r.caps != 0 && r.caps&Deny == 0 }

// Resultant shows the rules in the form that Vault's page expects.
func (a *ACL) Resultant() map[string]any {
	exact, glob := make(map[string]any), make(map[string]any)
	// "a/+/" and "a/+/*" have one place there, which the less specific takes.
	for _, rule := range slices.SortedFunc(a.rules(), func(x, y *Rule) int { return y.order(&x.pattern) }) {
		entry := map[string]any{"capabilities": rule.caps.Names()}
		if _, ok := rule.exact(); ok {
			exact[rule.Path()] = entry
			continue
		}
		path := rule.Path()
		if rule.glob {
			path = path[:len(path)-1]
		}
		glob[path] = entry
	}
	return map[string]any{"root": a.root, "exact_paths": exact, "glob_paths": glob}
}

// Spelled lists the folders in a folder, whose path ends in a slash, that rules name: those
// that a caller knows of without having listed it.
func (a *ACL) Spelled(dir string) []string {
	above := strings.Split(strings.TrimSuffix(dir, "/"), "/")
	var names []string
	for rule := range a.rules() {
		at := len(above)
		if !rule.gives() || len(rule.segments) < at+2 {
			continue
		}
		if name := rule.segments[at]; !name.any && name.text != "" && !slices.Contains(names, name.text) &&
			slices.EqualFunc(above, rule.segments[:at], func(text string, s segment) bool { return s.any || s.text == text }) {
			names = append(names, name.text)
		}
	}
	slices.Sort(names)
	return names
}
