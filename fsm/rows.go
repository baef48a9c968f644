package fsm

import (
	"sync"

	"github.com/coffer-secrets/coffer/cache"
)

const (
	rowStripes   = 64
	maxKeptBytes = 8 << 10 // of one row
	rowOverhead  = 64      // of a row beside its bytes
)

// rowCache keeps rows as they stand after the last change: added when they are read,
// and replaced when they change. A skip list of tens of thousands of
// rows costs some microseconds to search, and the same few rows are read for
// nearly every request.
//
// An entry says how a row has stood since an index. It holds for a view at or
// above that index, since whatever changes the row replaces the entry before the
// change can be seen.
type rowCache struct {
	rows    *cache.Cache[keptRow]
	stripes [rowStripes]rowStripe
}

// rowStripe is for the rows whose hashes it has.
type rowStripe struct {
	mu sync.Mutex
	// changed is the index of the last change of any of the rows.
	changed uint64
}

// keptRow is a row, or that there is none.
type keptRow struct {
	row   Row
	ok    bool
	since uint64
}

// newRowCache makes a cache of so many bytes.
func newRowCache(size int64) *rowCache { return &rowCache{rows: cache.New[keptRow](int(size))} }

func (c *rowCache) stripe(key string) *rowStripe { return &c.stripes[c.rows.Hash(key)%rowStripes] }

// get returns how a row stands in a view at an index, if that is known. The
// row's bytes are shared and must not be changed.
func (c *rowCache) get(key []byte, index uint64) (row Row, ok, known bool) {
	kept, hit := c.rows.Get(key)
	if !hit || kept.since > index {
		return Row{}, false, false
	}
	return kept.row, kept.ok, true
}

// keep adds a row that a view at an index has, unless it may have changed since.
func (c *rowCache) keep(key string, row Row, ok bool, index uint64) {
	s := c.stripe(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed > index {
		return
	}
	since := row.Version
	if !ok {
		since = index
	}
	c.set(key, keptRow{row, ok, since})
}

// write replaces a row by what an entry makes of it, before anybody sees that. It adds none:
// most written rows are not read soon, and would drive out those that are. The row's
// bytes are those of the entry, of which a cached row would keep all.
func (c *rowCache) write(key string, row Row, ok bool, index uint64) {
	s := c.stripe(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed = index; !c.rows.Has(key) {
		return
	}
	if n := len(row.Value); n+len(row.Owner) <= maxKeptBytes {
		own := append(append(make([]byte, 0, n+len(row.Owner)), row.Value...), row.Owner...)
		row.Value, row.Owner = own[:n:n], own[n:]
	}
	c.set(key, keptRow{row, ok, index})
}

func (c *rowCache) set(key string, kept keptRow) {
	if size := len(kept.row.Value) + len(kept.row.Owner) + rowOverhead; len(key)+size <= maxKeptBytes {
		c.rows.Put(key, kept, size)
		return
	}
	c.rows.Remove(key)
}

// forget drops everything, before anybody sees what an entry removed.
func (c *rowCache) forget(index uint64) {
	for i := range c.stripes {
		s := &c.stripes[i]
		s.mu.Lock()
		s.changed = index // nothing older is kept from here on
		s.mu.Unlock()
	}
	c.rows.Clear()
}
