package cluster

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The library cuts the log by the number of its entries. One entry may be as large as
// eight thousand others, so here it is cut by their bytes too.

const (
	defaultLogBytes = 16 << 20
	// logMarks are kept for as many bytes as may stay in the log.
	logMarks = 16
	// leastTrailing entries stay in the log, however large they are.
	leastTrailing = 8
	// snapshotPause is between two snapshots that are taken since the log is long.
	snapshotPause = time.Second
)

// logSize knows how long the end of the log is.
type logSize struct {
	// most is the limit where the disk has room for it; room is nil if that is not known.
	most uint64
	room *space
	// long says that the entries since the last snapshot are beyond the limit.
	long chan struct{}

	mu sync.Mutex
	// stored is the size of all entries that came so far; marks say what it was at some
	// of them, the oldest first, and cut what it was at the last snapshot.
	stored, cut uint64
	last        uint64
	marks       []logMark
}

// logMark is the size of all entries up to an index.
type logMark struct{ index, stored uint64 }

func newLogSize(limit int64) *logSize {
	if limit <= 0 {
		limit = defaultLogBytes
	}
	return &logSize{most: uint64(limit), long: make(chan struct{}, 1)}
}

// limit is the size of entries after which a snapshot is taken, and of those that stay behind it.
func (s *logSize) limit() uint64 { return s.room.forLog(s.most) }

// add counts entries that are in the log now.
func (s *logSize) add(entries ...*raft.Log) {
	limit := s.limit()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		for len(s.marks) > 0 && s.marks[len(s.marks)-1].index >= e.Index { // it replaces what was there
			s.marks = s.marks[:len(s.marks)-1]
		}
		s.stored += uint64(len(e.Data) + len(e.Extensions))
		s.last = e.Index
		if len(s.marks) == 0 || s.stored-s.marks[len(s.marks)-1].stored >= limit/logMarks {
			s.marks = append(s.marks, logMark{e.Index, s.stored})
		}
	}
	for len(s.marks) > 1 && s.stored-s.marks[1].stored > s.most {
		s.marks = s.marks[1:]
	}
	if s.stored-s.cut > limit {
		select {
		case s.long <- struct{}{}:
		default:
		}
	}
}

// snapshot notes that there is one, and returns how many entries may stay behind it;
// most, unless they are too large.
func (s *logSize) snapshot(most uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = s.stored
	for _, m := range s.marks {
		if s.stored-m.stored > s.limit() {
			continue
		}
		if m == s.marks[0] { // all that is known of fits
			return most
		}
		return min(most, max(leastTrailing, s.last-m.index))
	}
	return min(most, leastTrailing)
}

// logCutter bounds the length of a node's log.
type logCutter struct{ *Node }

// snapshotTaken is called before the library cuts the log behind a snapshot.
func (n logCutter) snapshotTaken() {
	trailing := n.stores.log.size.snapshot(n.config.TrailingLogs)
	if err := n.instances.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		n.config.Logger.Error("the log is not cut by its size", "error", err)
	}
}

// keepLogShort takes a snapshot whenever the log is longer than it should be.
func (n logCutter) keepLogShort() {
	pause := time.NewTimer(0)
	defer pause.Stop()
	for {
		select {
		case <-n.stores.log.size.long:
		case <-n.closing:
			return
		case <-n.halted:
			return
		}
		select {
		case <-pause.C:
		case <-n.closing:
			return
		case <-n.halted:
			return
		}
		done := make(chan error, 1)
		go func() { done <- n.raft().Snapshot().Error() }()
		if _, err := n.either(done, nil); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			n.config.Logger.Info("no snapshot was taken of a long log", "error", err)
		}
		pause.Reset(snapshotPause)
	}
}
