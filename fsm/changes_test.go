package fsm_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/coffer-secrets/coffer/fsm"
	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// watching is the write that watches a prefix, whose changes up to an index are known.
func watching(prefix string, known uint64) *fsmpb.Write {
	return &fsmpb.Write{Key: fsm.WatchKey([]byte(prefix)), Value: binary.BigEndian.AppendUint64(nil, known)}
}

// changes tells what has changed below a prefix: "+" for a put, "-" for a removal, and
// "?" where that is not known.
func changes(t *testing.T, s *fsm.Store, prefix string, after uint64) string {
	t.Helper()
	v := s.View()
	defer v.Close()
	var all []string
	err := v.Changes([]byte(prefix), after, func(c fsm.Change) bool {
		switch {
		case len(c.Rest) == 0:
			all = append(all, "?")
		case c.Put:
			all = append(all, "+"+string(c.Rest))
		default:
			all = append(all, "-"+string(c.Rest))
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, " ")
}

func TestChangesBelowWatchedPrefixes(t *testing.T) {
	t.Parallel()
	remove := func(op fsmpb.Write_Op, key string) *fsmpb.Write { return &fsmpb.Write{Op: op, Key: []byte(key)} }
	fs := vfs.NewMem()
	s, index := open(t, fs), uint64(0)
	do := func(writes ...*fsmpb.Write) {
		t.Helper()
		index++
		if r := apply(t, s, index, 1, &fsmpb.Command{Writes: writes}); r.Code != fsm.OK {
			t.Fatalf("entry %d: %v", index, r.Code)
		}
	}
	want := func(prefix string, after uint64, want string) {
		t.Helper()
		if got := changes(t, s, prefix, after); got != want {
			t.Errorf("%q changed behind %d: %s, want %s", prefix, after, got, want)
		}
	}

	do(put("dir/a", "1"))                          // 1
	do(watching("dir/", 1), watching("dir/b/", 1)) // 2
	get(t, s, "dir/a")                             // a put of a row that was read lately is no change
	do(put("dir/a", "2"), put("dir/b/c", "1"), put("other", "1"))
	do(remove(fsmpb.Write_DELETE, "dir/a"), put("dir/a", "3"))
	do(remove(fsmpb.Write_DELETE_PREFIX, "dir/b/"))
	want("dir/", 2, "+b/c -a +a -b/")
	want("dir/b/", 2, "+c ?")
	want("dir/", 3, "-a +a -b/")
	want("other", 0, "")

	do(watching("dir/", 4)) // 6
	want("dir/", 4, "-b/")

	// The changes kept outlive the process.
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	do(put("dir/d", "1")) // 7
	want("dir/", 4, "-b/ +d")

	// It is in no snapshot.
	data := snapshot(t, s)
	s = open(t, nil)
	if err := s.Restore(bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	want("dir/", 4, "?")
	do(watching("dir/", 7), put("dir/e", "1")) // 8
	want("dir/", 7, "+e")
	do(remove(fsmpb.Write_DELETE, string(fsm.WatchKey([]byte("dir/")))))
	do(put("dir/f", "1"))
	want("dir/", 0, "")
}

// TestManyChanges: of a prefix whose changes nobody takes, only that there were many is
// kept, and nothing of those that are needed no more.
func TestManyChanges(t *testing.T) {
	t.Parallel()
	s := open(t, nil)
	apply(t, s, 1, 1, &fsmpb.Command{Writes: []*fsmpb.Write{watching("dir/", 0)}})
	gone := make([]*fsmpb.Write, 10_000)
	for i := range gone {
		gone[i] = &fsmpb.Write{Op: fsmpb.Write_DELETE, Key: []byte("dir/a")}
	}
	for i := range uint64(16) {
		apply(t, s, i+2, 1, &fsmpb.Command{Writes: gone})
	}
	kept := strings.Fields(changes(t, s, "dir/", 0))
	if kept[0] != "?" || len(kept) > 3*len(gone) {
		t.Errorf("%d changes are kept, %s first", len(kept), kept[0])
	}
	apply(t, s, 18, 1, &fsmpb.Command{Writes: []*fsmpb.Write{watching("dir/", 17)}})
	if left := changes(t, s, "dir/", 0); left != "" {
		t.Errorf("%d bytes of changes are left that nobody needs", len(left))
	}
}
