package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/coffer-secrets/coffer/fsm"
)

// parts are what a node keeps its files in.
type parts struct {
	fs     vfs.FS // of the state and the snapshots
	stores func(c *Config, halt func(error)) (*stores, error)
	format format // that of this release if it is not set
	// around wraps the state machine; nil: nothing does.
	around func(raft.BatchingFSM) raft.BatchingFSM
}

// opening brings a node's files to one state, and starts it.
type opening struct{ *Node }

func (n *opening) open(p parts) (err error) {
	defer func() {
		if r := recover(); r != nil {
			halted, ok := r.(*fsm.Halted)
			if !ok {
				panic(r)
			}
			err = halted
		}
	}()
	c := &n.config
	if err := fsm.MakeDir(p.fs, c.Dir); err != nil {
		return err
	}
	room := newSpace(p.fs, c)
	if c.Sizes.Reserve > 0 {
		// https://pkg.go.dev/github.com/cockroachdb/pebble/v2/vfs#OnDiskFull
		p.fs = vfs.OnDiskFull(p.fs, func() { room.release() })
	}
	// A restore that was cut off has left this file behind.
	if err := p.fs.Remove(p.fs.PathJoin(c.Dir, restoreFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if c.Transport == nil {
		_, c.Transport = raft.NewInmemTransport(raft.ServerAddress(c.Address))
	}
	if n.transport, err = newTransport(c.Transport, c.Clock); err != nil {
		return err
	}
	n.transport.timeout, n.transport.closing, n.transport.full = c.ElectionTimeout, n.closing, room.spent.Load
	n.transport.leases.promises = c.promises()
	n.transport.stands = func() bool {
		r := n.raft()
		return r != nil && r.State() == raft.Candidate
	}
	// The lock on this file keeps other processes out of all the others.
	if n.stores, err = p.stores(c, n.halt); err != nil {
		return err
	}
	n.snapshots, err = OpenSnapshots(p.fs, filepath.Join(c.Dir, SnapshotDir), c.ClusterID, c.Logger)
	if err != nil {
		return err
	}
	n.stores.log.snapshots = n.snapshots
	n.stores.space, n.stores.log.space, n.stores.log.size.room = room, room, room
	n.store, err = fsm.Open(fsm.Options{
		Dir: filepath.Join(c.Dir, StateDir), FS: p.fs, Logger: c.Logger, CacheBytes: c.Sizes.Cache, MemTableBytes: uint64(max(0, c.Sizes.MemTable)), Fatal: n.halt,
	})
	if err != nil {
		return err
	}
	if err := n.reconcile(); err != nil {
		return err
	}
	if err := n.stores.settle(c); err != nil {
		return err
	}
	return n.start(p)
}

// reconcile brings the store to the newest snapshot if it is behind it, and
// refuses a log that does not go on where the store stands.
func (n *opening) reconcile() error {
	meta, ok, err := n.snapshots.newest()
	if err != nil {
		return err
	}
	if ok && n.store.AppliedIndex() < meta.Index {
		n.config.Logger.Info("restoring the state from a snapshot", "id", meta.Raft.ID, "index", meta.Index)
		_, r, err := n.snapshots.Open(meta.Raft.ID)
		if err != nil {
			return err
		}
		if err := errors.Join(n.store.Restore(r), r.Close()); err != nil {
			return err
		}
	}
	if n.started, err = n.stores.log.LastIndex(); err != nil {
		return err
	}
	if applied := n.store.AppliedIndex(); applied > max(n.started, meta.Index) {
		return fmt.Errorf("%w: it ends at %d, the store stands at %d", ErrLogLost, n.started, applied)
	}
	if n.started == 0 && !ok {
		return n.unfound()
	}
	cut, err := n.stores.log.supersede(meta.Raft.Index, meta.Raft.Term)
	if err != nil {
		return err
	}
	if cut {
		n.started = meta.Raft.Index
	}
	return n.stores.log.verify(meta.Raft.Index)
}

// unfound takes back a foundation of the cluster that was cut off. The library
// stores the term, then the configuration; between them a node counts as
// founded, and belongs to nothing for ever. That is what term 1 without a log
// means: the first leader that anybody hears of has a later term.
func (n *opening) unfound() error {
	founded, err := n.Bootstrapped()
	if err != nil || !founded {
		return err
	}
	term, err := n.stores.stable.GetUint64(termKey)
	if err != nil || term != 1 {
		return err
	}
	return n.stores.stable.SetUint64(termKey, 0)
}

// termKey is where the library keeps the term.
var termKey = []byte("CurrentTerm")

// start starts Raft and what watches it.
func (n *opening) start(p parts) error {
	n.clock = newClusterClock(n.config.Clock, n.store.Time())
	n.clock.trusted = n.config.PeerTime == nil
	receiving := &receiving{trans: n.config.Transport, now: func() uint64 { return n.raft().CurrentTerm() }, taken: func() {
		at := time.Now()
		n.transport.leases.answered.Store(&at)
	}}
	var machine raft.BatchingFSM = &stateMachine{
		store: n.store, installed: restarter(*n).installed, restored: receiving.end,
		before: func() func() { return n.stores.log.watch("apply a batch") },
		after: func(last *raft.Log) {
			n.applied(last)
			n.leading.intake.next()
		},
	}
	if p.around != nil {
		machine = p.around(machine)
	}
	if err := n.recoverQuorum(machine); err != nil {
		return err
	}
	wake := make(chan raft.Observation, 1)
	n.instances.machine, n.instances.observer = machine, observer(wake)
	n.snapshots.committed = func() uint64 { return n.raft().CommitIndex() }
	n.snapshots.taken = logCutter(*n).snapshotTaken
	n.snapshots.received = receiving.end
	n.snapshots.receiving = func() error {
		if r := n.raft(); r != nil && r.State() == raft.Follower { // else it is the leader that restores one
			receiving.begin(r.CurrentTerm(), r.LastIndex())
		}
		if n.stores.log.refuses() {
			return errNoRoom
		}
		return nil
	}
	n.stores.log.follows = func() bool {
		r := n.raft()
		return r != nil && r.State() != raft.Leader
	}
	n.stores.log.due = func(index uint64) bool {
		r := n.raft()
		return r != nil && r.AppliedIndex() < index && index <= r.CommitIndex()
	}
	n.leading.intake.alone = func() bool { _, needed := n.quorum(); return needed == 0 }
	n.leading.intake.append = func(data []byte, timeout time.Duration) raft.ApplyFuture { return n.raft().Apply(data, timeout) }
	if err := restarter(*n).startRaft(); err != nil {
		return err
	}
	n.phase.Store(phaseRunning)
	elections{n.Node}.resume()
	n.leading.start(n.Node, wake)
	go logCutter(*n).keepLogShort()
	go elections{n.Node}.watchLeader()
	if n.config.Sizes.Reserve > 0 {
		go watchSpace(n.Node)
	}
	return nil
}

// applied tells the clock what the state machine has come to.
func (n *opening) applied(last *raft.Log) {
	if last.Index <= n.started {
		n.clock.replayed(n.store.Time())
		return
	}
	n.clock.applied(n.store.Time(), last.Term == n.leading.term.Load())
}
