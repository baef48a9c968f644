package policy

import (
	"slices"
	"strings"

	radix "github.com/hashicorp/go-immutable-radix"
)

// Rule is what the policies of a caller come to for one pattern. It is
// immutable.
type Rule struct {
	pattern
	grant
	id string // the identity of the pattern
	// Sources are the blocks that the rule was merged from.
	Sources []Source
}

// Source is where a path block stands. Line is 0 in a policy in JSON.
type Source struct {
	Policy string
	Line   int
	// Path is as written, templates not filled.
	Path string
}

// Path is the rule's pattern, templates filled.
func (r *Rule) Path() string { return r.text }

// Capabilities are those that the rule gives.
func (r *Rule) Capabilities() Capability { return r.caps }

// ACL is the compiled form of policies. It is immutable and safe for concurrent
// use.
//
// An ACL is a layer of rules on top of another ACL, so that callers share what they have in
// common. A rule of the layer includes, and hides, one for the same pattern below it.
type ACL struct {
	root bool
	// base is the ACL below, or nil. given are the rules of this layer before they are merged
	// with those of base.
	base  *ACL
	given ruleSet
	// exact are the layer's rules without wildcards, prefixes those whose only wildcard
	// is a '*' at the end, by what precedes it; segments are the others, the
	// most specific first.
	exact    map[string]*Rule
	prefixes *radix.Node
	segments []*Rule
	// templates are those of all layers, until they are filled.
	templates []*template
	folded    folded
}

// identity is the same for patterns that match the same, however they came to
// be: filled from a template or written out.
func (p *pattern) identity() string {
	var b strings.Builder
	for _, s := range p.segments {
		if s.any {
			b.WriteByte(0)
		}
		b.WriteString(s.text)
		b.WriteByte('/')
	}
	if p.glob {
		b.WriteByte(0)
	}
	return b.String()
}

// merge adds what another block for the same pattern gives. Of wrapping bounds
// the lesser counts, as in Vault.
func (g *grant) merge(other grant) {
	if g.caps&Deny != 0 {
		return
	}
	if other.caps&Deny != 0 {
		*g = grant{caps: Deny}
		return
	}
	g.caps |= other.caps
	g.allowed = g.allowed.merge(other.allowed)
	g.denied = g.denied.merge(other.denied)
	for _, name := range other.required {
		if !slices.Contains(g.required, name) {
			g.required = append(g.required, name)
		}
	}
	for _, name := range other.events {
		if !slices.Contains(g.events, name) {
			g.events = append(g.events, name)
		}
	}
	if other.minWrap > 0 && (g.minWrap == 0 || other.minWrap < g.minWrap) {
		g.minWrap = other.minWrap
	}
	if other.maxWrap > 0 && (g.maxWrap == 0 || other.maxWrap < g.maxWrap) {
		g.maxWrap = other.maxWrap
	}
}

// IsRoot reports whether everything is allowed.
func (a *ACL) IsRoot() bool { return a.root }

// best returns the most specific rule for a path, or nil.
func (a *ACL) best(path string) (found *Rule) {
	for ; a != nil; a = a.base {
		if rule := a.bestOfLayer(path); rule != nil && (found == nil || rule.order(&found.pattern) > 0) {
			found = rule
		}
	}
	return found
}

func (a *ACL) bestOfLayer(path string) *Rule {
	if rule, ok := a.exact[path]; ok {
		return rule
	}
	var found *Rule
	if a.prefixes != nil {
		_, value, _ := a.prefixes.LongestPrefix([]byte(path))
		found, _ = value.(*Rule)
	}
	for _, rule := range a.segments {
		if found != nil && rule.order(&found.pattern) < 0 {
			break
		}
		if rule.matches(path) {
			return rule
		}
	}
	return found
}

// find returns the rule that decides on a path, or nil. The folder that a
// listing is of may be named by a rule without its slash too; but a deny of
// what is in the folder is not undone by a rule that only names it so.
func (a *ACL) find(path string) *Rule {
	rule := a.best(path)
	bare, folder := strings.CutSuffix(path, "/")
	if !folder || rule != nil && rule.caps&Deny != 0 {
		return rule
	}
	if rule != nil && rule.isExact() {
		return rule
	}
	named := a.best(bare)
	switch {
	case named == nil:
		return rule
	case rule == nil:
		return named
	}
	if named.isExact() || named.order(&rule.pattern) > 0 {
		return named
	}
	return rule
}

// matching lists the rules that match a path, the one that decides first.
func (a *ACL) matching(path string) []*Rule {
	decides := a.find(path)
	bare := strings.TrimSuffix(path, "/")
	var list []*Rule
	for rule := range a.rules() {
		if rule == decides || !rule.matches(path) && (bare == path || !rule.matches(bare)) {
			continue
		}
		list = append(list, rule)
	}
	slices.SortFunc(list, func(x, y *Rule) int { return y.order(&x.pattern) })
	if decides != nil {
		list = append([]*Rule{decides}, list...)
	}
	return list
}

// rules visits every rule, in no order.
func (a *ACL) rules() func(yield func(*Rule) bool) {
	return func(yield func(*Rule) bool) {
		for l := a; l != nil; l = l.base {
			if !l.visitLayer(func(rule *Rule) bool { return a.hides(l, rule) || yield(rule) }) {
				return
			}
		}
	}
}

// hides reports whether a layer above l has a rule for the same pattern as one of l.
func (a *ACL) hides(l *ACL, rule *Rule) bool {
	for ; a != l; a = a.base {
		if a.given[rule.id] != nil {
			return true
		}
	}
	return false
}

// visitLayer reports whether visit wanted more after every rule of the layer.
func (a *ACL) visitLayer(visit func(*Rule) bool) (more bool) {
	for _, rule := range a.exact {
		if !visit(rule) {
			return false
		}
	}
	more = !slices.ContainsFunc(a.segments, func(rule *Rule) bool { return !visit(rule) })
	if more && a.prefixes != nil {
		a.prefixes.Walk(func(_ []byte, value any) bool {
			rule, _ := value.(*Rule)
			more = visit(rule)
			return !more
		})
	}
	return more
}
