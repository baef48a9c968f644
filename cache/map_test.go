package cache_test

import (
	"testing"

	"github.com/coffer-secrets/coffer/cache"
)

func TestMapIsBounded(t *testing.T) {
	t.Parallel()
	m := cache.NewMap[int](1000)
	kept := func() (n int) {
		for i := range 500 {
			value, ok := m.Get(key(i))
			if same, _ := m.GetBytes([]byte(key(i))); ok && (value != i || same != i) {
				t.Fatalf("%s has %d and %d", key(i), value, same)
			} else if ok {
				n++
			}
		}
		return n
	}
	for range 3 { // a key that is put again counts once
		for i := range 100 {
			m.Put(key(i), i, 10)
		}
	}
	if n := kept(); n != 100 {
		t.Errorf("%d of 100 entries that fit are kept", n)
	}
	for i := range 500 {
		m.Put(key(i), i, 10)
		if _, ok := m.Get(key(i)); !ok {
			t.Fatalf("%s went at once", key(i))
		}
	}
	if n := kept(); n != 100 {
		t.Errorf("%d entries are kept, and 100 fit", n)
	}
	m.Put(key(0), 0, 5000)
	if _, ok := m.Get(key(0)); !ok || kept() != 1 {
		t.Errorf("an entry beyond the limit is kept: %v, with %d in all", ok, kept())
	}
}
