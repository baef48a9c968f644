package server

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

// TestGroupLimit reads the files of both versions of control groups.
func TestGroupLimit(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"none":          {nil, math.MaxInt64 / 4},
		"no limit":      {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n"}, math.MaxInt64 / 4},
		"of a parent":   {map[string]string{"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/memory.max": "4096\n", "sys/fs/cgroup/a/b/memory.max": "8192\n"}, 4096},
		"of a box":      {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "4096\n"}, 4096},
		"first version": {map[string]string{"proc/self/cgroup": "3:cpu:/x\n2:memory:/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "4096\n"}, 4096},
	} {
		root := t.TempDir()
		for file, text := range test.files {
			path := filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := groupLimit(root); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

// TestDivide: the parts grow with the limit, and fit in it.
func TestDivide(t *testing.T) {
	t.Parallel()
	small, large := divide(leastMemory), divide(4<<30)
	for _, m := range []memory{small, large, divide(0)} {
		if m.heap < 32<<20 || m.cache+2*m.memTable+m.log+m.bodies+m.callers > m.heap {
			t.Errorf("%+v", m)
		}
	}
	if large.cache <= small.cache || large.bodies <= small.bodies || large.callers <= small.callers {
		t.Errorf("%+v, %+v", small, large)
	}
}

// TestCollector: the heap grows by less the more is live, and memory is given back
// once after a load, not again and again.
func TestCollector(t *testing.T) {
	t.Parallel()
	c := collector{heap: 64 << 20, quiet: quietIntervals}
	given := 0
	allocated := uint64(0)
	step := func(live, more uint64) {
		allocated += more
		if c.judge(live, allocated) {
			given++
		}
	}
	for range 3 * quietIntervals {
		step(10<<20, 1<<20)
	}
	if given != 0 || c.growth != mostGrowth {
		t.Errorf("idle: given back %d times, growth %d", given, c.growth)
	}
	for live, want := range map[uint64]int{20 << 20: 150, 100 << 20: leastGrowth} {
		if step(live, 1<<30); c.growth != want {
			t.Errorf("growth of %d with %d bytes live, want %d", c.growth, live, want)
		}
	}
	for range 3 * quietIntervals {
		step(10<<20, 1<<20)
	}
	if given != 1 || c.growth != mostGrowth {
		t.Errorf("after a load: given back %d times, growth %d", given, c.growth)
	}
}
