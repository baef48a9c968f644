package fsm

import (
	"bytes"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	memTables       = 4 // one that is written to, and those that wait for the disk
	bloomBitsPerKey = 10

	// baseMemTables is the size of the level below L0, in memtables. Every second flush
	// rewrites that level, so Pebble's 64 MiB are too much for small memtables.
	baseMemTables = 4

	// manifestBytes is the size at which Pebble starts another manifest. Every checkpoint
	// copies the manifest, and every start reads it.
	manifestBytes = 256 << 10

	// formatVersion pins the on-disk format, so that a newer library does not
	// write what the previous release of this program cannot read.
	formatVersion = pebble.FormatTableFormatV6
)

func databaseOptions(fs vfs.FS, cache *pebble.Cache, logger pebble.Logger) *pebble.Options {
	o := &pebble.Options{
		FS:                          fs,
		Cache:                       cache,
		DisableWAL:                  true, // the Raft log is the write-ahead log
		FormatMajorVersion:          formatVersion,
		MaxManifestFileSize:         manifestBytes,
		MemTableStopWritesThreshold: memTables,
		Logger:                      logger,
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		o.Levels[i].FilterType = pebble.TableFilter
		// Names and values are ciphertext.
		o.Levels[i].Compression = func() *block.CompressionProfile { return block.NoCompression }
	}
	return o
}

// layout keeps the remembered request ids in sstables of their own.
//
// A flush holds keys on both sides of the ids: the applied index and the removal of old ids
// before them, rows behind them. An sstable with all of these overlaps every remembered id,
// and its compaction rewrites them: after ten minutes of load, hundreds for each new one.
// Cut at both ends, an sstable of new ids overlaps no other and is moved down as it is.
type layout struct {
	// floor is the time in Unix milliseconds below which ids have been removed.
	floor atomic.Int64
}

// span implements pebble.SpanPolicyFunc: an sstable that begins at start ends before end.
// https://pkg.go.dev/github.com/cockroachdb/pebble/v2#SpanPolicyFunc
func (l *layout) span(start []byte) (policy pebble.SpanPolicy, end []byte, err error) {
	for _, end := range [][]byte{requestsFrom(l.floor.Load()), {spaceRequest + 1}} {
		if bytes.Compare(start, end) < 0 {
			return policy, end, nil
		}
	}
	return policy, nil, nil
}
