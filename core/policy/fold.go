package policy

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/coffer-secrets/coffer/engines"
)

// Folds says which segments of a path are names that count in any letter case: the
// bits of At, of the segments after the first Skip.
type Folds struct {
	Skip int
	At   uint64
}

// has reports whether a segment folds.
func (f Folds) has(segment int) bool {
	at := segment - f.Skip
	return at >= 0 && at < 64 && f.At&(1<<at) != 0
}

// Path is a canonical path with its names that fold.
type Path struct {
	Text  string
	Folds Folds
}

// folded are the forms of an ACL for the folds that were asked for. There are as many
// as there are places of such names below mounts of one depth.
type folded struct{ forms atomic.Pointer[[]foldedACL] }

type foldedACL struct {
	folds Folds
	acl   *ACL
}

// For returns the ACL that decides on paths with these folds: rules are for such names
// in every spelling. Where that makes one rule of several, a deny wins.
func (a *ACL) For(f Folds) *ACL {
	if f.At == 0 || a.root {
		return a
	}
	forms := a.folded.forms.Load()
	if forms != nil {
		for i := range *forms {
			if (*forms)[i].folds == f {
				return (*forms)[i].acl
			}
		}
	}
	made := foldedACL{f, a.fold(f)}
	for {
		next := []foldedACL{made}
		if forms != nil {
			next = append(next, *forms...)
		}
		if a.folded.forms.CompareAndSwap(forms, &next) {
			return made.acl
		}
		forms = a.folded.forms.Load()
	}
}

func (a *ACL) fold(f Folds) *ACL {
	base := a.base
	if base != nil {
		base = base.For(f)
	}
	rules := slices.Collect(maps.Values(a.given))
	if base == a.base && !slices.ContainsFunc(rules, func(r *Rule) bool { return r.folds(f) }) {
		return a
	}
	// Every node merges in the same order.
	slices.SortFunc(rules, func(x, y *Rule) int { return x.order(&y.pattern) })
	var given ruleSet
	for _, from := range rules {
		given.add(from.fold(f), from.grant, from.Sources...)
	}
	return layer(base, given)
}

// folds reports whether folding changes the pattern.
func (p *pattern) folds(f Folds) bool {
	for i, s := range p.segments {
		if f.has(i) && p.foldSegment(i) != s.text {
			return true
		}
	}
	return false
}

// foldSegment is the text of a segment, folded. A text that only begins a name keeps its
// end.
func (p *pattern) foldSegment(i int) string {
	text := p.segments[i].text
	if i == len(p.segments)-1 && p.glob {
		return strings.TrimLeft(strings.TrimSuffix(engines.FoldName(text+"x"), "x"), " ")
	}
	if folded := engines.FoldName(text); folded != "" {
		return folded
	}
	return text
}

// fold is the pattern for paths with these folds.
func (p *pattern) fold(f Folds) pattern {
	if !p.folds(f) {
		return *p
	}
	q := pattern{segments: slices.Clone(p.segments), glob: p.glob}
	var shown strings.Builder
	for i := range q.segments {
		s := &q.segments[i]
		if f.has(i) {
			s.text = p.foldSegment(i)
		}
		if i > 0 {
			shown.WriteByte('/')
		}
		if s.any {
			shown.WriteByte('+')
		}
		shown.WriteString(s.text)
	}
	if q.glob {
		shown.WriteByte('*')
	}
	q.text = shown.String()
	q.measure()
	return q
}

// Pattern folds the names in a path, or in the beginning of paths if it ends in '*',
// as they are folded in paths.
func (f Folds) Pattern(path string) string {
	if f.At == 0 || path == "" {
		return path
	}
	pat, ok := fill([]piece{{text: path}}, nil)
	if !ok {
		return path
	}
	return pat.fold(f).text
}
