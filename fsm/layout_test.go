package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/coffer-secrets/coffer/fsm"
	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// countingFS counts the writes to sstables, and their bytes.
type countingFS struct {
	vfs.FS
	writes, bytes atomic.Int64
}

func (fs *countingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	return countingFile{f, fs}, nil
}

type countingFile struct {
	vfs.File
	fs *countingFS
}

func (f countingFile) Write(p []byte) (int, error) {
	f.fs.writes.Add(1)
	f.fs.bytes.Add(int64(len(p)))
	return f.File.Write(p)
}

// TestRequestIDsAreNotRewritten overwrites a few rows for twenty minutes of cluster time. The
// request ids that pile up meanwhile must not be written again with each compaction.
func TestRequestIDsAreNotRewritten(t *testing.T) {
	t.Parallel()
	const (
		commands = 80_000
		group    = 100
		step     = 2 * fsm.RequestRetention / commands
		// An id takes 30 bytes, and is written twice. Rewritten with each compaction, it comes to
		// more than 120 even in so small a store.
		mostBytes = 100
	)
	fs := &countingFS{FS: vfs.NewMem()}
	s, rng := open(t, fs), rand.New(rand.NewPCG(1, 1))
	entries := make([]fsm.Entry, 0, group)
	var last []byte
	for i := range commands {
		at := epoch + int64(time.Duration(i)*step)
		last = requestID(at, rng.Uint64())
		cmd := &fsmpb.Command{Time: at, RequestId: last, Writes: []*fsmpb.Write{put(fmt.Sprint("a/", i%group), "value")}}
		if entries = append(entries, fsm.Entry{Index: uint64(i + 1), Term: 1, Data: encode(t, cmd)}); len(entries) == group {
			s.ApplyBatch(entries)
			entries = entries[:0]
		}
	}
	if r := apply(t, s, commands+1, 1, &fsmpb.Command{RequestId: last}); r.Code != fsm.Duplicate {
		t.Errorf("the last command once more: %v", r.Code)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	written, writes := fs.bytes.Load(), fs.writes.Load()
	if written/commands > mostBytes {
		t.Errorf("%d bytes were written for each command, the limit is %d", written/commands, mostBytes)
	}
	if written/writes <= 2*4096 {
		t.Errorf("sstables were written %d bytes at a time", written/writes)
	}
}
