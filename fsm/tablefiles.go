package fsm

import (
	"bufio"
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableBufferBytes is how much of an sstable is written at once. Pebble writes each block of
// 4 KiB by itself, and these system calls are a third of a compaction.
const tableBufferBytes = 128 << 10

// bufferedTables is a file system that buffers the writes to sstables. Pebble syncs and
// closes an sstable before anything reads it or refers to it.
type bufferedTables struct{ vfs.FS }

func (fs bufferedTables) Unwrap() vfs.FS { return fs.FS }

func (fs bufferedTables) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	return &bufferedFile{File: f, buffer: bufio.NewWriterSize(f, tableBufferBytes)}, nil
}

// bufferedFile is only appended to. After a failed write, every sync fails too.
type bufferedFile struct {
	vfs.File
	buffer *bufio.Writer
}

func (f *bufferedFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }
func (f *bufferedFile) Close() error                { return errors.Join(f.buffer.Flush(), f.File.Close()) }

func (f *bufferedFile) Sync() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *bufferedFile) SyncData() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.SyncData()
}

func (f *bufferedFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.buffer.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}
