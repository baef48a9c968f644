package identity

import (
	"github.com/coffer-secrets/coffer/cache"
	"github.com/coffer-secrets/coffer/core/state"
)

// holders are what was derived from one state of the table. A transaction that has written
// the table goes past them: it must see its own changes, and nobody else may.
type holders struct {
	index uint64
	byID  *cache.Map[*Holder]
	// aliases are those that logins were found by, by accessor and name.
	aliases *cache.Map[*Alias]
	// groups are shared by the holders of their members.
	groups *cache.Map[*Group]
}

func (s *Identity) at(index uint64) *holders {
	for {
		c := s.current.Load()
		if c != nil && c.index == index {
			return c
		}
		fresh := &holders{
			index: index, byID: cache.NewMap[*Holder](s.cacheBytes / 10 * 8),
			aliases: cache.NewMap[*Alias](s.cacheBytes / 10), groups: cache.NewMap[*Group](s.cacheBytes / 10),
		}
		if c != nil && c.index > index { // an older snapshot: derive for it alone
			return fresh
		}
		if s.current.CompareAndSwap(c, fresh) {
			return fresh
		}
	}
}

// cached returns what a map has for a key, or else loads it. It is shared, and must not be
// changed; nil if there is none.
func cached[T any, P interface {
	*T
	bytes() int
}](tx *state.Tx, m *cache.Map[P], key string, load func() (P, error)) (P, error) {
	if tx.Wrote(state.Identities) {
		return load()
	}
	if known, ok := m.Get(key); ok {
		return known, nil
	}
	loaded, err := load()
	if err == nil && loaded != nil {
		m.Put(key, loaded, len(key)+loaded.bytes())
	}
	return loaded, err
}

func (c *holders) holder(tx *state.Tx, id string) (*Holder, error) {
	h, err := cached(tx, c.byID, id, func() (*Holder, error) { return c.derive(tx, id) })
	if err != nil {
		return nil, err
	}
	if h.Entity == nil || h.Entity.Disabled {
		return nil, errGone()
	}
	return h, nil
}

// alias returns the alias that logins of a name at a mount are known by.
func (c *holders) alias(tx *state.Tx, accessor, name string) (*Alias, error) {
	return cached(tx, c.aliases, accessor+"\x00"+name, func() (*Alias, error) {
		return aliasByFactor(tx, aliasDir, aliasNameDir, accessor, name)
	})
}

// group returns a group without its members.
func (c *holders) group(tx *state.Tx, id string) (*Group, error) {
	return cached(tx, c.groups, id, func() (*Group, error) {
		g, err := groupByID(tx, id)
		if g != nil {
			g.Entities, g.Groups = nil, nil
		}
		return g, err
	})
}

// Estimates of memory: an object with its ids and times, a map without entries, and a text
// beside its bytes.
const (
	objectBytes = 320
	mapBytes    = 336
	textBytes   = 16
)

func (h *Holder) bytes() int {
	size := objectBytes + textBytes*(len(h.Policies)+len(h.groups))
	if e := h.Entity; e != nil {
		size += objectBytes + len(e.Name) + pairsBytes(e.Metadata) + textsBytes(e.Policies) + textsBytes(e.Aliases) + textsBytes(e.Merged)
	}
	for _, a := range h.aliases {
		size += a.bytes()
	}
	return size
}

func (a *Alias) bytes() int {
	return objectBytes + len(a.Name) + pairsBytes(a.Metadata) + pairsBytes(a.Custom) + textsBytes(a.Merged)
}

func (g *Group) bytes() int {
	return objectBytes + len(g.Name) + pairsBytes(g.Metadata) + textsBytes(g.Policies)
}

func textsBytes(texts []string) (size int) {
	for _, text := range texts {
		size += textBytes + len(text)
	}
	return size
}

func pairsBytes(pairs map[string]string) (size int) {
	for name, value := range pairs {
		size += 2*textBytes + len(name) + len(value)
	}
	if size > 0 {
		size += mapBytes
	}
	return size
}
