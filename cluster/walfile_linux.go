package cluster

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"
)

// zeroAheadBytes is how far beyond the end of the log its segment is written with zeros.
const zeroAheadBytes = 256 << 10

// zeros is never written to.
var zeros [zeroAheadBytes]byte

// systemFile is what the library's segment files have of os.File.
type systemFile interface {
	syscall.Conn
	Stat() (fs.FileInfo, error)
}

// appendedFile is a segment whose syncs have only data to write.
//
// The first write to a block that was only allocated changes the file's extents, and fsync
// also stores its time: each is one more wait for the disk. So blocks are filled with zeros
// ahead of the log, and fdatasync follows an append. That still stores all that is needed to
// read the data again: https://man7.org/linux/man-pages/man2/fdatasync.2.html
type appendedFile struct {
	types.WritableFile
	raw syscall.RawConn
	// size is what the disk has given to the file, and filled how far it is written.
	size, filled int64
	// listed says that the library has synced it once, and its folder with it.
	listed bool
}

// forAppends wraps a segment that one goroutine appends to.
func forAppends(file types.WritableFile) (types.WritableFile, error) {
	system, ok := file.(systemFile)
	if !ok {
		return file, nil
	}
	info, err := system.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	raw, err := system.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &appendedFile{WritableFile: file, raw: raw, size: info.Size()}, nil
}

// WriteAt implements io.WriterAt for the end of the log: nothing behind p is kept.
func (f *appendedFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.WritableFile.WriteAt(p, at)
	if end := at + int64(n); err == nil && end > f.filled && end < f.size {
		f.filled = min(end+zeroAheadBytes, f.size)
		// These bytes read as zeros already, so a failure loses nothing.
		_, _ = f.WritableFile.WriteAt(zeros[:f.filled-end], end)
	}
	return n, err
}

// Sync implements types.WritableFile.
func (f *appendedFile) Sync() (err error) {
	if !f.listed {
		err = f.WritableFile.Sync()
		f.listed = err == nil
		return err
	}
	if failed := f.raw.Control(func(fd uintptr) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			err = unix.Fdatasync(int(fd)) // #nosec G115 -- a descriptor
		}
	}); failed != nil {
		return failed
	}
	return err
}
