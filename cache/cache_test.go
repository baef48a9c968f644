package cache_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coffer-secrets/coffer/cache"
)

func key(i int) string   { return fmt.Sprintf("key%d", i) }
func value(i int) string { return fmt.Sprintf("value%d", i) }

func put(c *cache.Cache[string], i int) { c.Put(key(i), value(i), len(value(i))) }

func has(t *testing.T, c *cache.Cache[string], i int) bool {
	t.Helper()
	got, ok := c.Get([]byte(key(i)))
	if ok && got != value(i) {
		t.Fatalf("%s has %q", key(i), got)
	}
	return ok
}

func count(t *testing.T, c *cache.Cache[string], from, to int) (n int) {
	t.Helper()
	for i := from; i < to; i++ {
		if has(t, c, i) {
			n++
		}
	}
	return n
}

func TestGetWhatWasPut(t *testing.T) {
	t.Parallel()
	c := cache.New[string](1 << 20)
	if has(t, c, 1) {
		t.Error("an empty cache has an entry")
	}
	for i := range 1000 {
		put(c, i)
	}
	if n := count(t, c, 0, 1000); n != 1000 {
		t.Errorf("a cache that is not full has %d of 1000 entries", n)
	}
	before := c.Bytes()
	c.Put(key(1), "another", len("another"))
	if got, _ := c.Get([]byte(key(1))); got != "another" || c.Bytes() != before+1 {
		t.Errorf("it has %q, and %d bytes after %d", got, c.Bytes(), before)
	}
	c.Remove(key(1))
	c.Remove(key(1))
	if c.Has(key(1)) || !c.Has(key(2)) {
		t.Error("Has disagrees with what was put and removed")
	}
	if n := count(t, c, 0, 1000); n != 999 {
		t.Errorf("%d entries are left", n)
	}
	c.Clear()
	if has(t, c, 2) || c.Bytes() != 0 {
		t.Errorf("a cleared cache holds %d bytes", c.Bytes())
	}
	if put(c, 1); !has(t, c, 1) {
		t.Error("a cleared cache takes no entry")
	}
}

func TestIsBounded(t *testing.T) {
	t.Parallel()
	const limit = 256 << 10
	c := cache.New[string](limit)
	for i := range 20_000 {
		put(c, i)
		if i%1000 == 0 && c.Bytes() > limit {
			t.Fatalf("%d bytes, limit %d", c.Bytes(), limit)
		}
	}
	if kept := count(t, c, 0, 20_000); c.Bytes() > limit || c.Bytes() < limit/2 || kept < 500 {
		t.Errorf("%d entries in %d bytes, limit %d", kept, c.Bytes(), limit)
	}
}

// TestTooLarge: an entry that is not kept does not leave the one before it either.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	c := cache.New[string](64 << 10)
	put(c, 1)
	c.Put(key(1), "large", 4<<10)
	if has(t, c, 1) || c.Bytes() != 0 {
		t.Error("an entry larger than its shard is kept, or the one before it")
	}
}

// Entries that are asked for again and again outlive a long scan.
func TestHotEntriesSurviveAScan(t *testing.T) {
	t.Parallel()
	c := cache.New[string](1 << 20)
	for i := range 100 {
		put(c, i)
	}
	for i := range 100_000 {
		put(c, 1000+i)
		if i%100 == 0 {
			count(t, c, 0, 100)
		}
	}
	if kept := count(t, c, 0, 100); kept != 100 {
		t.Errorf("%d of 100 hot entries survive", kept)
	}
}

// TestLongRows: of a row that is longer than the cache, most is not kept, and
// not all that was kept before is driven out.
func TestLongRows(t *testing.T) {
	t.Parallel()
	const limit, row = 256 << 10, 10_000
	c := cache.New[string](limit)
	offered := func(i int) bool {
		c.Offer([]byte(key(i)), value(i), len(value(i)))
		return has(t, c, i)
	}
	for i := range 500 {
		if !offered(i) {
			t.Fatalf("a cache with room did not take entry %d", i)
		}
	}
	taken := 0
	for i := range row {
		if offered(500 + i) {
			taken++
		}
		if c.Bytes() > limit {
			t.Fatalf("%d bytes, limit %d", c.Bytes(), limit)
		}
	}
	if taken < row/16 || taken > row/3 {
		t.Errorf("of %d, %d were taken", row, taken)
	}
	if stayed := count(t, c, 0, 500); stayed < 25 {
		t.Errorf("of 500 entries that were asked for before, %d stayed", stayed)
	}
}

// TestNothingStale has keys change while others read them: nobody finds what was there
// before a change that was done when they began to look.
func TestNothingStale(t *testing.T) {
	t.Parallel()
	const keys, changes = 300, 20_000
	c := cache.New[uint64](64 << 10) // has no room for all of them
	var done [keys]atomic.Uint64
	var over atomic.Bool
	var readers sync.WaitGroup
	for r := range 4 {
		readers.Go(func() {
			for i := r; !over.Load(); i = (i + 7) % keys {
				least := done[i].Load()
				if got, ok := c.Get([]byte(key(i))); ok && got < least {
					t.Errorf("key %d has %d after it was set to %d", i, got, least)
					return
				}
			}
		})
	}
	var writers sync.WaitGroup
	for w := range 2 { // each has its own keys
		writers.Go(func() {
			for n := range uint64(changes) {
				i := (int(n)*14 + w) % keys // #nosec G115 -- small
				switch {
				case n%5000 == 4999:
					c.Clear()
				case n%50 == 49:
					c.Remove(key(i))
				default:
					c.Put(key(i), n, 8)
					done[i].Store(n)
				}
			}
		})
	}
	writers.Wait()
	over.Store(true)
	readers.Wait()
	if limit := 64 << 10; c.Bytes() > limit || c.Bytes() < 0 {
		t.Errorf("%d bytes, limit %d", c.Bytes(), limit)
	}
}

func BenchmarkGet(b *testing.B) {
	c := cache.New[string](4 << 20)
	const n = 8000
	keys := make([][]byte, n)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "a mount's prefix and a/path/of/some/length/%d", i)
		c.Put(string(keys[i]), fmt.Sprintf("%150d", i), 150)
	}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i = (i + 4099) % n {
			c.Get(keys[i])
		}
	})
}
