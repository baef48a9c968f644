package cluster

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/coffer-secrets/coffer/fsm"
	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// ErrDiskFull stands with ErrNotProposed if the disk of the leader is full, and the
// command would make the state larger.
var ErrDiskFull = errors.New("cluster: the disk is full")

// ErrPeersFull stands with ErrNotProposed if so many other nodes have no room that nothing
// is committed.
var ErrPeersFull = errors.New("cluster: the disks of too many other nodes are full")

// ErrBehind is returned by Read on a node whose disk is so full that it no longer follows
// its leader: another one has to be asked.
var ErrBehind = errors.New("cluster: this node has no room for what others have")

const (
	// ReserveFile takes up room that the node needs to go on when the disk is full.
	ReserveFile = "reserve"
	// spaceInterval is how often the free room is looked at.
	spaceInterval = time.Second
	// roomFactor is how many reserves have to be free before another is made: one that
	// is made and freed in turn would help nobody.
	roomFactor = 3
	// spentPart is the part of the reserve below which a node that follows takes nothing more
	// from its leader. The rest is for what it does by itself.
	spentPart = 4
	// smallPart is the part of a small disk that is reserved at most.
	smallPart = 16
	// logPart is the part of the reserve that the log may grow by until it is cut, and
	// fullLogPart that on a full disk, where the reserve is all that deletions have.
	logPart, fullLogPart = 2, 16
	// growthSlack is by how many bytes the rows of a command may grow on a full disk. What
	// deletes or revokes often notes that in a row first.
	growthSlack = 512
	// rowOverhead is what a row takes beside its key and value.
	rowOverhead = 512
)

// space keeps a node going when its disk is full: it frees a reserve, and takes only
// commands that leave the state as large as it is until there is room again.
type space struct {
	fs      vfs.FS
	dir     string
	reserve int64 // its size; 0: there is none, and nobody looks
	logger  *slog.Logger
	full    atomic.Bool
	spent   atomic.Bool // the reserve too
	// fitted is the size of the reserve on this disk; 0: not known.
	fitted atomic.Uint64

	mu   sync.Mutex // held while the reserve is made or freed
	held bool
}

// newSpace looks at the disk of a node that is being opened.
func newSpace(fs vfs.FS, c *Config) *space {
	s := &space{fs: fs, dir: c.Dir, reserve: c.Sizes.Reserve, logger: c.Logger}
	_, err := fs.Stat(fs.PathJoin(s.dir, ReserveFile))
	s.held = err == nil // by the process before this one
	s.look()
	return s
}

// look finds out whether the disk is full, and makes or frees the reserve.
func (s *space) look() {
	if s.reserve == 0 {
		return
	}
	usage, err := s.fs.GetDiskUsage(s.dir)
	if err != nil {
		s.logger.Debug("the room on the disk is not known", "error", err)
		return
	}
	free, reserve := usage.AvailBytes, uint64(s.reserve) // #nosec G115 -- not negative
	if usage.TotalBytes > 0 {
		reserve = min(reserve, usage.TotalBytes/smallPart)
	}
	s.fitted.Store(reserve)
	if s.spent.Load() && free >= 2*reserve/spentPart {
		s.spent.Store(false)
		s.logger.Info("there is room to follow the leader again")
	}
	switch {
	case free < reserve:
		if !s.release() && free < reserve/spentPart {
			s.spend()
		}
	case free >= roomFactor*reserve:
		s.hold(int64(reserve)) // #nosec G115 -- no more than s.reserve
	}
}

// forLog bounds the length of the log by what the disk can spare.
func (s *space) forLog(most uint64) uint64 {
	if s == nil || s.fitted.Load() == 0 {
		return most
	}
	if s.full.Load() {
		return min(most, s.fitted.Load()/fullLogPart)
	}
	return min(most, s.fitted.Load()/logPart)
}

// watched reports whether anybody finds out that there is room again.
func (s *space) watched() bool { return s != nil && s.reserve > 0 }

// release frees the reserve. It reports whether that gave room.
func (s *space) release() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reserve > 0 && !s.full.Swap(true) {
		s.logger.Error("the disk is full: until there is room, only what makes the state smaller is taken", "folder", s.dir)
	}
	if !s.held {
		return false
	}
	s.held = false
	return s.fs.Remove(s.fs.PathJoin(s.dir, ReserveFile)) == nil
}

// spend notes that the reserve is used up.
func (s *space) spend() {
	if !s.spent.Swap(true) {
		s.logger.Error("the disk is full: until there is room, this node takes nothing from its leader", "folder", s.dir)
	}
}

// hold makes the reserve, if it is not there, and ends the refusals.
func (s *space) hold(size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full.Swap(false) {
		s.logger.Info("there is room on the disk again")
	}
	if s.held {
		return
	}
	f, err := s.fs.Create(s.fs.PathJoin(s.dir, ReserveFile), vfs.WriteCategoryUnspecified)
	if err == nil {
		err = errors.Join(f.Preallocate(0, size), f.Close())
	}
	if err != nil { // it is tried once: not every file system can do it
		s.logger.Info("no room is reserved on the disk", "error", err)
	}
	s.held = true
}

// again does something that writes, once more if it failed for want of room and the
// reserve gave some.
func (s *space) again(write func() error) error {
	err := write()
	if s != nil && errors.Is(err, syscall.ENOSPC) && s.release() {
		return write()
	}
	return err
}

// watchSpace looks at the disk until the node ends.
func watchSpace(n *Node) {
	ticker := time.NewTicker(spaceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			n.stores.space.look()
		case <-n.closing:
			return
		case <-n.halted:
			return
		}
	}
}

// peersFull reports whether entries wait for room on the disks of other nodes. More of them
// would only make this node's log longer, and their callers wait for an outcome.
func peersFull(n *Node) bool {
	r := n.raft()
	full := n.transport.roomless(r.CurrentTerm())
	if len(full) == 0 || r.CommitIndex() >= r.LastIndex() {
		return false
	}
	peers, needed := n.quorum()
	for _, id := range peers {
		if !slices.Contains(full, id) {
			needed--
		}
	}
	return needed > 0
}

// grows reports whether a command makes the state larger than what it removes allows.
func grows(n *Node, cmd *fsmpb.Command) bool {
	v := n.store.View()
	if v == nil {
		return false
	}
	defer v.Close()
	growth := 0
	for _, w := range cmd.GetWrites() {
		if w.GetOp() == fsmpb.Write_DELETE_PREFIX {
			return false
		}
		row, ok, err := v.Get(w.GetKey())
		if err != nil {
			return false // the state machine will find out
		}
		if ok {
			growth -= rowBytes(w.GetKey(), row)
		}
		if w.GetOp() == fsmpb.Write_PUT {
			growth += rowBytes(w.GetKey(), fsm.Row{Value: w.GetValue(), Owner: w.GetOwner()})
		}
	}
	return growth > growthSlack
}

func rowBytes(key []byte, row fsm.Row) int {
	return len(key) + len(row.Value) + len(row.Owner) + rowOverhead
}
