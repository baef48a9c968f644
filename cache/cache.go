package cache

import (
	"hash/maphash"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

const (
	shards = 64

	// overhead estimates what an entry takes beside the bytes of its key and value.
	overhead = 128

	// perChain is for how many bytes of the limit there is one chain of entries.
	perChain = 256

	// oneIn is of how many offered entries a full cache takes one.
	oneIn = 16
)

// A Cache is safe for concurrent use.
//
// An entry is never changed. One that replaces another stands before it in their chain
// until that one is taken out, so whoever begins to look for a key after Put returned
// finds what was put, or nothing, and never what was there before.
type Cache[V any] struct {
	seed   maphash.Seed
	shards [shards]shard[V]
}

type shard[V any] struct {
	chains []atomic.Pointer[entry[V]]
	_      [40]byte // keeps what is read apart from what changes

	mu    sync.Mutex // for whoever changes something
	limit int        // of used, in bytes
	used  int
	hand  int // the next entry to consider for eviction
	ring  []*entry[V]
	_     [8]byte
}

type entry[V any] struct {
	next  atomic.Pointer[entry[V]]
	hash  uint64
	key   string
	value V
	hot   atomic.Bool // asked for since the hand went by
	size  int
	at    int // its place in the ring
}

// New returns a cache that takes about limit bytes when full.
func New[V any](limit int) *Cache[V] {
	c := &Cache[V]{seed: maphash.MakeSeed()}
	for i := range c.shards {
		s := &c.shards[i]
		s.limit = limit / shards
		s.chains = make([]atomic.Pointer[entry[V]], s.limit/perChain+1)
	}
	return c
}

// Hash is that of a key. It differs from cache to cache.
func (c *Cache[V]) Hash(key string) uint64 { return maphash.String(c.seed, key) }

func (c *Cache[V]) shard(hash uint64) *shard[V] { return &c.shards[hash%shards] }

func (s *shard[V]) chain(hash uint64) *atomic.Pointer[entry[V]] {
	return &s.chains[hash/shards%uint64(len(s.chains))]
}

// Get returns the value of a key. It is shared, and must not be changed.
func (c *Cache[V]) Get(key []byte) (value V, ok bool) {
	hash := maphash.Bytes(c.seed, key)
	for e := c.shard(hash).chain(hash).Load(); e != nil; e = e.next.Load() {
		if e.hash == hash && e.key == string(key) {
			if !e.hot.Load() { // most are, and a write would cost other processors their copy
				e.hot.Store(true)
			}
			return e.value, true
		}
	}
	return value, false
}

// Has reports whether a key has a value. It does not count as a use.
func (c *Cache[V]) Has(key string) bool {
	hash := c.Hash(key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	return find(s.chain(hash).Load(), hash, key) != nil
}

// Put gives a key a value of so many bytes. An entry that is larger than a shard is not
// kept, and neither is the one before it.
func (c *Cache[V]) Put(key string, value V, size int) {
	hash := c.Hash(key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.putLocked(&entry[V]{hash: hash, key: key, value: value, size: size + len(key) + overhead})
}

// Offer is Put for what comes in long rows: once the cache is full, it takes only one in
// oneIn, so that a row that is longer than the cache neither pays for the keeping of each
// entry nor drives out all others.
func (c *Cache[V]) Offer(key []byte, value V, size int) {
	hash := maphash.Bytes(c.seed, key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if size += len(key) + overhead; s.used+size > s.limit && rand.Uint32N(oneIn) != 0 { // #nosec G404 -- no secret
		return
	}
	s.putLocked(&entry[V]{hash: hash, key: string(key), value: value, size: size})
}

// Remove forgets a key.
func (c *Cache[V]) Remove(key string) {
	hash := c.Hash(key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(s.chain(hash).Load(), hash, key)
}

func (s *shard[V]) putLocked(e *entry[V]) {
	if e.size > s.limit {
		s.removeLocked(s.chain(e.hash).Load(), e.hash, e.key)
		return
	}
	chain := s.chain(e.hash)
	before := chain.Load()
	e.next.Store(before)
	chain.Store(e)
	s.removeLocked(before, e.hash, e.key)
	e.at = len(s.ring)
	s.ring = append(s.ring, e)
	for s.used += e.size; s.used > s.limit; {
		s.evictLocked(e)
	}
}

// removeLocked takes a key's entry out, if it is at from or behind it in its chain.
func (s *shard[V]) removeLocked(from *entry[V], hash uint64, key string) {
	if e := find(from, hash, key); e != nil {
		s.dropLocked(e)
	}
}

// find returns a key's entry, if it is at from or behind it in its chain.
func find[V any](from *entry[V], hash uint64, key string) *entry[V] {
	for from != nil && (from.hash != hash || from.key != key) {
		from = from.next.Load()
	}
	return from
}

// dropLocked takes an entry out of its chain and the ring, where the last one takes its
// place. A reader that is just looking at it still finds the way on.
func (s *shard[V]) dropLocked(e *entry[V]) {
	link := s.chain(e.hash)
	for at := link.Load(); at != e; at = link.Load() {
		link = &at.next
	}
	link.Store(e.next.Load())
	last := len(s.ring) - 1
	s.ring[e.at] = s.ring[last]
	s.ring[e.at].at = e.at
	s.ring[last] = nil
	s.ring = s.ring[:last]
	s.used -= e.size
}

// evictLocked removes the first entry from the hand on that was not asked for since the
// hand last went by, but not the one that was just put.
func (s *shard[V]) evictLocked(put *entry[V]) {
	for {
		if s.hand >= len(s.ring) {
			s.hand = 0
		}
		e := s.ring[s.hand]
		if !e.hot.Load() && e != put {
			s.dropLocked(e)
			return
		}
		e.hot.Store(false)
		s.hand++
	}
}

// Clear forgets everything.
func (c *Cache[V]) Clear() {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		for j := range s.chains {
			s.chains[j].Store(nil)
		}
		s.ring, s.used, s.hand = nil, 0, 0
		s.mu.Unlock()
	}
}

// Bytes returns what the entries take, as New counts it.
func (c *Cache[V]) Bytes() int {
	total := 0
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		total += s.used
		s.mu.Unlock()
	}
	return total
}
