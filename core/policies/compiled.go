package policies

import (
	"slices"
	"strings"
	"time"

	"github.com/coffer-secrets/coffer/cache"
	"github.com/coffer-secrets/coffer/core/policy"
	"github.com/coffer-secrets/coffer/core/state"
	"github.com/coffer-secrets/coffer/engines"
)

// maxCompiled bounds how many lists of policies are cached. Their size does not: to parse a
// list again for each request would cost far more than the request.
const maxCompiled = 4096

// compiled holds what was made of one state of the table.
type compiled struct {
	index uint64
	// lists are by the names of their policies, and filled by these and a subject's id.
	lists  *cache.Map[entry]
	filled *cache.Map[filled]
}

// entry is what a list of policies came to, until the first of them expires;
// the zero time if none does.
type entry struct {
	acl   *policy.ACL
	until time.Time
	// missing are the names that no policy has.
	missing []string
}

// filled is the ACL of a subject, and what it was made of.
type filled struct {
	acl, from *policy.ACL
	index     uint64
}

// Subject is the identity that the templates of policies are filled from.
type Subject struct {
	// ID and Index identify what Resolve gives.
	ID      string
	Index   uint64
	Resolve policy.Resolver
}

// ACL returns the compiled form of the policies with these names, which are
// sorted, for a subject; nil for a caller without an identity. Names of policies
// that do not exist allow nothing.
func (p *Policies) ACL(tx *state.Tx, names []string, subject *Subject) (*policy.ACL, error) {
	c := p.at(tx.TableIndex(state.Policies))
	key := strings.Join(names, "\x00")
	list, err := p.entry(tx, c, key, names)
	if err != nil || subject == nil || !list.acl.Templated() {
		return list.acl, err
	}
	if tx.Wrote(state.Identities) { // the subject may be one that is never committed
		return list.acl.Filled(subject.Resolve), nil
	}
	key += "\x01" + subject.ID
	known, _ := c.filled.Get(key)
	if known.from != list.acl || known.index != subject.Index {
		known = filled{acl: list.acl.Filled(subject.Resolve), from: list.acl, index: subject.Index}
		c.filled.Put(key, known, len(key)+known.acl.Bytes())
	}
	return known.acl, nil
}

// Missing returns those of the names that no policy has. They allow nothing,
// which who wrote them may not know.
func (p *Policies) Missing(tx *state.Tx, names []string) ([]string, error) {
	e, err := p.entry(tx, p.at(tx.TableIndex(state.Policies)), strings.Join(names, "\x00"), names)
	return e.missing, err
}

// entry returns what is cached under a key, or makes it.
func (p *Policies) entry(tx *state.Tx, c *compiled, key string, names []string) (entry, error) {
	known, ok := c.lists.Get(key)
	if ok && (known.until.IsZero() || tx.Now().Before(known.until)) {
		return known, nil
	}
	// Nearly every list has the default policy, whose rules all of them share.
	var base entry
	if at := slices.Index(names, DefaultName); at >= 0 && len(names) > 1 {
		var err error
		if base, err = p.entry(tx, c, DefaultName, names[at:at+1]); err != nil {
			return entry{}, err
		}
		names = slices.Concat(names[:at], names[at+1:])
	}
	made, err := p.compile(tx, base, names)
	if err == nil && !tx.Wrote(state.Policies) { // else it may rest on what has not been committed
		c.lists.Put(key, made, 1)
	}
	return made, err
}

func (p *Policies) at(index uint64) *compiled {
	for {
		c := p.compiled.Load()
		if c != nil && c.index == index {
			return c
		}
		fresh := &compiled{index: index, lists: cache.NewMap[entry](maxCompiled), filled: cache.NewMap[filled](p.filledBytes)}
		if c != nil && c.index > index { // an older snapshot: compile for it alone
			return fresh
		}
		if p.compiled.CompareAndSwap(c, fresh) {
			return fresh
		}
	}
}

// compile adds policies to an entry, which may be empty.
func (p *Policies) compile(tx *state.Tx, base entry, names []string) (entry, error) {
	var list []*policy.Policy
	out := entry{until: base.until, missing: slices.Clip(base.missing)}
	for _, name := range names {
		if name == policy.Root {
			list = append(list, policy.RootPolicy())
			continue
		}
		if checkName(name) != nil {
			continue // tokens may hold names that no policy can have
		}
		stored, err := p.Get(tx, name)
		if err != nil {
			return entry{}, err
		}
		if stored == nil {
			out.missing = append(out.missing, name)
			continue
		}
		if end := stored.Expiration; !end.IsZero() {
			if !tx.Now().Before(end) {
				continue
			}
			if out.until.IsZero() || end.Before(out.until) {
				out.until = end
			}
		}
		parsed, err := policy.Parse(name, stored.Text)
		if err != nil {
			return entry{}, engines.Internal(err) // was parsed when it was written
		}
		list = append(list, parsed)
	}
	out.acl = base.acl.With(list)
	return out, nil
}
