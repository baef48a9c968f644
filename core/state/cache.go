package state

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/coffer-secrets/coffer/cache"
	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

const cacheShards = 16

// Cache keeps the decoded form of rows. An entry counts only for the very
// version of the row that it was decoded from, which is read each time unless
// no row of the table has changed since, so nothing has to tell the cache of a
// change. It is safe for concurrent use.
type Cache[T any] struct {
	seed   maphash.Seed
	shards [cacheShards]*cache.Map[*cached[T]]
}

type cached[T any] struct {
	version uint64
	value   T
	// confirmed is an index of the row's table at which the row had the version.
	confirmed atomic.Uint64
}

// decodedBytes estimates the memory that a cached row takes, by the size of its key and value.
func decodedBytes(key, value []byte) int { return 256 + len(key) + len(value)*3/2 }

// NewCache returns a cache of about so many bytes.
func NewCache[T any](limit int) *Cache[T] {
	c := &Cache[T]{seed: maphash.MakeSeed()}
	for i := range c.shards {
		c.shards[i] = cache.NewMap[*cached[T]](limit / cacheShards)
	}
	return c
}

// Get returns the decoded row, or the zero value if it is not there, and makes
// its version a condition of the commit. The value is shared: it must not be
// changed.
func (c *Cache[T]) Get(tx *Tx, key []byte, decode func(row *Row) (T, error)) (T, error) {
	var zero T
	shard := c.shards[maphash.Bytes(c.seed, key)%cacheShards]
	hit, _ := shard.GetBytes(key)
	table := tx.TableIndex(Table(key[0]))
	if hit != nil && hit.confirmed.Load() == table && !tx.Wrote(Table(key[0])) {
		// The whole table is as it was when the version was read.
		tx.check(key, fsmpb.Check_VERSION, hit.version)
		return hit.value, nil
	}
	row, own, ok, err := tx.sealed(key)
	if err != nil || !ok {
		return zero, err
	}
	if own != nil {
		return decode(&Row{Value: own.value, Expiry: own.Expiry, Owner: own.Owner})
	}
	if hit != nil && hit.version == row.Version {
		hit.confirmed.Store(table)
		return hit.value, nil
	}
	opened, err := tx.open(key, row)
	if err != nil {
		return zero, err
	}
	value, err := decode(&opened)
	if err != nil {
		return zero, err
	}
	made := &cached[T]{version: row.Version, value: value}
	made.confirmed.Store(table)
	shard.Put(string(key), made, decodedBytes(key, opened.Value))
	return value, nil
}
