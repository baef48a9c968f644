package cache

import "sync"

// A Map keeps values up to a size in all, and drops some at random beyond it. Unlike a Cache it
// costs nothing to make and takes a value of any size, but readers share a lock. It is safe for
// concurrent use.
type Map[V any] struct {
	mu          sync.RWMutex
	entries     map[string]sized[V]
	limit, used int
}

type sized[V any] struct {
	value V
	size  int
}

// NewMap returns a map whose values have sizes of up to limit in all.
func NewMap[V any](limit int) *Map[V] { return &Map[V]{limit: limit} }

// Get returns the value of a key. It is shared, and must not be changed.
func (m *Map[V]) Get(key string) (V, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.entries[key]
	return e.value, ok
}

// GetBytes is Get without a copy of the key.
func (m *Map[V]) GetBytes(key []byte) (V, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.entries[string(key)]
	return e.value, ok
}

// Put gives a key a value of a size. The value is kept even if it alone is beyond the limit.
func (m *Map[V]) Put(key string, value V, size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.entries == nil {
		m.entries = make(map[string]sized[V])
	}
	m.used += size - m.entries[key].size
	m.entries[key] = sized[V]{value, size}
	if m.used <= m.limit {
		return
	}
	// Callers who come in turn would never find their entry if the oldest went first.
	for other, e := range m.entries {
		if other == key {
			continue
		}
		delete(m.entries, other)
		if m.used -= e.size; m.used <= m.limit {
			return
		}
	}
}
