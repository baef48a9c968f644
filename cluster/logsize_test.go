package cluster_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/coffer-secrets/coffer/cluster"
)

// logLimit is what each case of TestLogCutByBytes comes to.
const logLimit = 128 << 10

// TestLogCutByBytes writes entries that are large and few: the log is cut all the
// same, sooner where the disk is small or full, and the node opens on what is left of it.
func TestLogCutByBytes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sizes cluster.Sizes
		free  uint64
	}{
		"by its size":   {cluster.Sizes{Log: logLimit}, 1 << 40},
		"small reserve": {cluster.Sizes{Log: 1 << 30, Reserve: 2 * logLimit}, 1 << 40},
		"full disk":     {cluster.Sizes{Log: 1 << 30, Reserve: 16 * logLimit}, 8 * logLimit},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { cutByBytes(t, c.sizes, c.free) })
		})
	}
}

func cutByBytes(t *testing.T, sizes cluster.Sizes, free uint64) {
	t.Helper()
	const each = 8 << 10
	c := config("node", "")
	c.Sizes, c.StallTimeout = sizes, time.Hour
	disk, j := &smallDisk{FS: vfs.NewMem()}, newJournal()
	disk.free.Store(1 << 40)
	n, err := cluster.OpenOn(c, disk, j)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Bootstrap(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.LeadContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	kept := func() uint64 {
		first, _ := j.FirstIndex()
		last, _ := j.LastIndex()
		return last - first + 1
	}
	value := strings.Repeat("v", each)
	propose(t, n, put(key(0), value))
	disk.free.Store(free)
	for i := range 200 {
		propose(t, n, put(key(0), value))
		if i%10 == 0 {
			<-time.After(time.Second) // of the bubble
		}
	}
	<-time.After(time.Minute) // of the bubble
	if most := uint64(2*logLimit/each + 10); kept() > most || kept() < logLimit/each/2 {
		t.Errorf("%d entries are left in the log, want at most %d", kept(), most)
	}
	closeNode(t, n)
	if n, err = cluster.OpenOn(c, disk, j); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.LeadContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := peek(t, n, key(0)); got != value {
		t.Errorf("read %d bytes", len(got))
	}
	closeNode(t, n)
}
