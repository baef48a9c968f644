package cluster_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-secrets/coffer/cluster"
)

// TestSegmentHoldsWhatWasAppended appends pieces below and above the size of the zeros that are
// written ahead, beyond the size of the segment too, and opens it again in between. The file
// has these pieces, then zeros, and is no larger than it has to be.
func TestSegmentHoldsWhatWasAppended(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 8 << 10, 2 << 20} {
		dir, files, rng := t.TempDir(), cluster.SegmentFiles(), rand.New(rand.NewPCG(1, uint64(size)))
		file, err := files.Create(dir, "segment", uint64(size))
		if err != nil {
			t.Fatal(err)
		}
		var log []byte
		for i := 0; len(log) <= size+1<<20; i++ {
			piece := bytes.Repeat([]byte{byte(i) | 1}, 1+rng.IntN(1<<(10+i%10)))
			if _, err := file.WriteAt(piece, int64(len(log))); err != nil {
				t.Fatal(err)
			}
			if log = append(log, piece...); file.Sync() != nil {
				t.Fatal("the sync failed")
			}
			got, err := os.ReadFile(filepath.Join(dir, "segment"))
			if want := append(bytes.Clone(log), make([]byte, max(0, size-len(log)))...); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("size %d, append %d: the file has other bytes, %d for %d: %v", size, i, len(got), len(want), err)
			}
			if i%7 == 6 {
				_ = file.Close()
				if file, err = files.OpenWriter(dir, "segment"); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := file.Close(); err != nil || file.Sync() == nil {
			t.Errorf("a closed segment is synced, or was not closed: %v", err)
		}
	}
}
