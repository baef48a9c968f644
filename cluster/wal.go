package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/coffer-secrets/coffer/fsm"
)

// walSegmentBytes is how long a segment is before another follows. The last one is read
// when the log is opened, and none is removed before all of it can be.
const walSegmentBytes = 16 << 20

// walLog is a log in raft-wal that can be opened again while it is in use.
//
// The library's log is of no use after a failure: it counts entries that it could not
// write, or has a segment that is full and not followed by another. And it must not lose
// its end while it makes another segment in the background, which it then takes for the
// one that was full. Files that are opened again are mended first (see mendWAL).
type walLog struct {
	walOptions

	mu     sync.RWMutex // held while the files are opened again
	files  *walFiles    // nil: they could not be opened
	closed bool
}

var _ raft.LogStore = (*walLog)(nil)

// walOptions say where a log is, and of what.
type walOptions struct {
	config       *Config
	dir          string
	segmentBytes int
	fs           types.VFS // of the segments
}

// errWALClosed is the answer of a log that is closed.
var errWALClosed = errors.New("cluster: the log is closed")

// openWAL opens the log in a folder, which is made if it is not there.
func openWAL(o walOptions) (*walLog, error) {
	if err := fsm.MakeDir(fsm.PrivateFS(), o.dir); err != nil {
		return nil, err
	}
	files, err := openWALFiles(o)
	if err != nil {
		return nil, err
	}
	return &walLog{walOptions: o, files: files}, nil
}

// againLocked opens the files again.
func (l *walLog) againLocked() (err error) {
	if l.closed {
		return errWALClosed
	}
	if l.files != nil {
		if err := l.files.Close(); err != nil {
			return err
		}
		l.files = nil
	}
	l.files, err = openWALFiles(l.walOptions)
	return err
}

// Close closes the log after what is under way.
func (l *walLog) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.files == nil {
		return nil
	}
	defer func() { l.files = nil }()
	return l.files.Close()
}

// reopen opens the files if that failed before, for want of room.
func (l *walLog) reopen() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files != nil {
		return nil
	}
	return l.againLocked()
}

// read runs something while the files stay open.
func (l *walLog) read(fn func(f *walFiles) error) error {
	l.mu.RLock()
	if l.files == nil {
		l.mu.RUnlock()
		if err := l.reopen(); err != nil {
			return err
		}
		l.mu.RLock()
	}
	defer l.mu.RUnlock()
	if l.files == nil {
		return errWALClosed
	}
	return fn(l.files)
}

// FirstIndex implements raft.LogStore.
func (l *walLog) FirstIndex() (index uint64, err error) {
	err = l.read(func(f *walFiles) (err error) {
		index, err = f.FirstIndex()
		return err
	})
	return index, err
}

// LastIndex implements raft.LogStore.
func (l *walLog) LastIndex() (index uint64, err error) {
	err = l.read(func(f *walFiles) (err error) {
		index, err = f.LastIndex()
		return err
	})
	return index, err
}

// GetLog implements raft.LogStore.
func (l *walLog) GetLog(index uint64, entry *raft.Log) error {
	return l.read(func(f *walFiles) error { return f.GetLog(index, entry) })
}

// StoreLog implements raft.LogStore.
func (l *walLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Where the disk was full nothing of the entries is
// left, and they can be stored again.
func (l *walLog) StoreLogs(entries []*raft.Log) error {
	err := l.read(func(f *walFiles) error { return f.StoreLogs(entries) })
	if len(entries) == 0 || !again(err) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	full := errors.Is(err, syscall.ENOSPC)
	if err := l.againLocked(); err != nil {
		return err
	}
	last, lastErr := l.files.LastIndex()
	if lastErr != nil {
		return lastErr
	}
	if first := entries[0].Index; last >= first {
		if err := l.removeLocked(first, last); err != nil {
			return err
		}
	}
	if full {
		return err
	}
	return l.files.StoreLogs(entries)
}

// again reports whether a failure is one after which the files are opened again: the disk
// was full now, or before, when a segment was to follow another. A disk that fails in
// another way may have lost what it was given.
func again(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, wal.ErrSealed) || errors.Is(err, errWALClosed)
}

// DeleteRange implements raft.LogStore. Before the end of the log goes, the files are
// opened again, which ends what the library does in the background.
func (l *walLog) DeleteRange(first, last uint64) error {
	end, err := l.LastIndex()
	if err == nil && last < end {
		err = l.read(func(f *walFiles) error { return f.DeleteRange(first, last) })
		if !again(err) {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.againLocked(); err != nil {
		return err
	}
	err = l.removeLocked(first, last)
	if l.files == nil && errors.Is(err, syscall.ENOSPC) {
		return nil // they are removed, and the files are opened when they are needed
	}
	return err
}

// removeLocked removes entries and opens the files again, which mends the segment that lost
// its end: an earlier release, which would not, refuses it. There are no open files if that
// failed.
func (l *walLog) removeLocked(first, last uint64) error {
	if err := l.files.DeleteRange(first, last); err != nil {
		return err
	}
	return l.againLocked()
}

// walFiles are the open files of a log. The library leaves its meta database open, and
// locked, when the log is closed.
type walFiles struct {
	*wal.WAL
	meta *metadb.BoltMetaDB
}

func openWALFiles(o walOptions) (*walFiles, error) {
	meta := new(metadb.BoltMetaDB)
	if err := mendWAL(o.dir, meta, o.segmentBytes); err != nil {
		return nil, errors.Join(err, meta.Close())
	}
	w, err := wal.Open(o.dir,
		wal.WithLogger(newRaftLogger(o.config.Logger)), wal.WithMetaStore(meta),
		wal.WithSegmentFiler(segment.NewFiler(o.dir, privateWALFiles{o.fs})),
		wal.WithSegmentSize(o.segmentBytes),
	)
	if err != nil {
		if !errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: open %s: %w", ErrCorrupt, filepath.Base(o.dir), err)
		}
		return nil, errors.Join(err, meta.Close())
	}
	f := &walFiles{WAL: w, meta: meta}
	if err := os.Chmod(filepath.Join(o.dir, metadb.FileName), 0o600); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Close closes the log after the writes under way.
func (f *walFiles) Close() error { return errors.Join(f.WAL.Close(), f.meta.Close()) }

// segmentFiles are those of the machine.
func segmentFiles() types.VFS { return appendedFiles{walfs.New()} }

// appendedFiles are segments that are quick to append to.
type appendedFiles struct{ types.VFS }

// Create implements types.VFS.
func (f appendedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return forAppends(file)
}

// OpenWriter implements types.VFS.
func (f appendedFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := f.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return forAppends(file)
}

// privateWALFiles are the files of the log, which the library would let
// everybody read.
type privateWALFiles struct{ types.VFS }

// Create implements types.VFS. The library has the disk give all that a segment may need
// at once. On a full one it grows with what is appended.
func (f privateWALFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	file, err := f.VFS.Create(dir, name, size)
	if errors.Is(err, syscall.ENOSPC) {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		file, err = f.VFS.Create(dir, name, 0)
	}
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
