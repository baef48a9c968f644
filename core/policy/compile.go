package policy

import (
	"cmp"
	"slices"

	radix "github.com/hashicorp/go-immutable-radix"
)

// template is a path block whose path depends on the caller.
type template struct {
	policy string
	statement
}

// Compile merges policies. resolve fills templates; nil fills none, and a rule
// whose templates cannot be filled is for no path.
func Compile(list []*Policy, resolve Resolver) *ACL {
	var none *ACL
	return none.With(list).Filled(resolve)
}

// With returns the ACL of more policies, with no template filled. It shares the rules of a,
// which may be nil and has no template filled either.
func (a *ACL) With(list []*Policy) *ACL {
	var given ruleSet
	var templates []*template
	root := false
	if a != nil {
		root, templates = a.root, slices.Clip(a.templates)
	}
	for _, p := range list {
		root = root || p.root
		for i := range p.rules {
			if s := &p.rules[i]; s.templated() {
				templates = append(templates, &template{p.Name, *s})
			} else {
				given.addBlock(p.Name, s, nil)
			}
		}
	}
	more := layer(a, given)
	more.root, more.templates = root, templates
	return more
}

// Templated reports whether Filled may add rules.
func (a *ACL) Templated() bool { return len(a.templates) > 0 }

// Filled returns the ACL of one caller: that with the rules whose templates resolve fills. It
// shares all others, so it costs time and memory for the templates alone.
func (a *ACL) Filled(resolve Resolver) *ACL {
	if resolve == nil || !a.Templated() {
		return a
	}
	var given ruleSet
	for _, t := range a.templates {
		given.addBlock(t.policy, &t.statement, resolve)
	}
	filled := layer(a, given)
	filled.root = a.root
	return filled
}

// The bytes that a layer and each of its rules take, beside those of their paths.
const (
	layerBytes = 700
	ruleBytes  = 450
)

// Bytes estimates the memory that the ACL does not share with the one that it was made from.
func (a *ACL) Bytes() int {
	size := layerBytes
	for _, rule := range a.given {
		size += ruleBytes + 4*len(rule.text)
	}
	return size
}

// ruleSet has a rule for each pattern, by its identity.
type ruleSet map[string]*Rule

func (set *ruleSet) addBlock(policy string, s *statement, resolve Resolver) {
	if pat, ok := fill(s.path, resolve); ok {
		set.add(pat, s.grant, Source{Policy: policy, Line: s.line, Path: s.written()})
	}
}

func (set *ruleSet) add(pat pattern, g grant, sources ...Source) {
	if *set == nil {
		*set = make(ruleSet)
	}
	id := pat.identity()
	rule := (*set)[id]
	if rule == nil {
		rule = &Rule{pattern: pat, id: id}
		(*set)[id] = rule
	}
	rule.merge(g)
	rule.Sources = append(rule.Sources, sources...)
}

// layer makes an ACL of rules on top of another, which may be nil.
func layer(base *ACL, given ruleSet) *ACL {
	a := &ACL{base: base, given: given}
	var tree *radix.Txn
	for id := range given {
		rule := a.merged(id)
		switch path, exact := rule.exact(); {
		case exact:
			if a.exact == nil {
				a.exact = make(map[string]*Rule)
			}
			a.exact[path] = rule
		case rule.plus == 0:
			if tree == nil {
				tree = radix.New().Txn()
			}
			tree.Insert([]byte(path), rule)
		default:
			a.segments = append(a.segments, rule)
		}
	}
	if tree != nil {
		a.prefixes = tree.Commit().Root()
	}
	slices.SortFunc(a.segments, func(x, y *Rule) int { return y.order(&x.pattern) })
	return a
}

// merged returns what all layers give for a pattern; nil if none has it.
func (a *ACL) merged(id string) *Rule {
	if a == nil {
		return nil
	}
	own, below := a.given[id], a.base.merged(id)
	if own == nil || below == nil {
		return cmp.Or(own, below)
	}
	rule := &Rule{pattern: below.pattern, id: id, Sources: slices.Concat(below.Sources, own.Sources)}
	rule.merge(below.grant)
	rule.merge(own.grant)
	slices.SortStableFunc(rule.Sources, func(x, y Source) int {
		return cmp.Or(cmp.Compare(x.Policy, y.Policy), cmp.Compare(x.Line, y.Line))
	})
	return rule
}
