package cluster

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxGroup bounds how many commands are handed to Raft at once: two groups and what
// the node itself proposes fit the queue of Raft, so that handing on never waits.
const maxGroup = maxAppendEntries/2 - 8

// Under load, a group has between these parts of the peak, in percent.
const (
	leastShare = 45
	mostShare  = 55
)

const (
	// leastPeak is the peak from which groups are shaped. With fewer callers the processors
	// have time to spare.
	leastPeak = 8
	// gatherTimeout bounds how long a small group waits for more commands.
	gatherTimeout = time.Millisecond
)

// intake hands commands to Raft. Where nobody else votes it does so in groups: while
// one is being committed, the next gathers.
//
// The main loop of Raft does one thing at a time, and takes whatever is there in any
// order. When a group is durable and others wait already, it may append those first, so
// that the callers who are to be answered wait for another fsync. So the next group is held
// back until the one before is applied: then the disk writes the next one while the processors
// answer. Handed on before that, groups are smaller, and each costs a transaction of the
// log. With peers a group has to wait for their disks too, and the leader's own would be
// idle.
//
// Left to themselves, busy callers fall into step: the first to come back has an fsync of its
// own, and all others share the next, during which the processors have nothing to do. So a
// group is about half of the callers, and one half is served while the other is committed.
type intake struct {
	// append makes data an entry of the log: Raft.Apply.
	append func(data []byte, timeout time.Duration) raft.ApplyFuture
	// alone reports whether nobody else votes.
	alone func() bool

	mu      sync.Mutex
	waiting []*proposal
	// current is the group that was handed on last; nil once the next may go. paced
	// says that others wait for that.
	current []*proposal
	paced   bool
	// peak is the most commands that were in a group or behind it, since they last failed to
	// come in time.
	peak int
	// gathering runs while a small group waits for more.
	gathering *time.Timer
}

// proposal is a command on its way.
type proposal struct {
	data []byte
	// done gets the outcome; future has its result from then on.
	done   chan error
	future raft.ApplyFuture
}

// submit has a command proposed, at once unless it has to wait for a group.
func (in *intake) submit(data []byte) *proposal {
	p := &proposal{data: data, done: make(chan error, 1)}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.waiting = append(in.waiting, p)
	if in.current == nil || !in.paced {
		in.offerLocked()
	}
	return p
}

// next hands on what waits. It is called when something was applied, on the goroutine
// that did so, and lets the main loop of Raft go first, which would else wait until all
// is answered: so the disk has its work sooner.
func (in *intake) next() {
	in.mu.Lock()
	in.offerLocked()
	handed := in.current != nil
	in.mu.Unlock()
	if handed {
		runtime.Gosched()
	}
}

// offerLocked hands on the next group, unless it is worth a wait for more commands.
func (in *intake) offerLocked() {
	if in.paced {
		in.peak = max(in.peak, len(in.current)+len(in.waiting))
	}
	in.current = nil
	least, most := 1, maxGroup
	if in.peak >= leastPeak {
		least, most = min(in.peak*leastShare/100, maxGroup), min(in.peak*mostShare/100, maxGroup)
	}
	switch n := len(in.waiting); {
	case n >= least:
		in.handLocked(min(n, most))
	case n > 0 && in.gathering == nil:
		in.gatherLocked()
	}
}

// gatherLocked has the commands that wait handed on after gatherTimeout at the latest. Fewer
// callers are left then, so the peak is forgotten.
func (in *intake) gatherLocked() {
	var timer *time.Timer
	timer = time.AfterFunc(gatherTimeout, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		if in.gathering != timer {
			return
		}
		if in.gathering, in.peak = nil, 0; len(in.waiting) > 0 {
			in.handLocked(min(len(in.waiting), maxGroup))
		}
	})
	in.gathering = timer
}

// handLocked hands on the first n commands that wait.
func (in *intake) handLocked(n int) {
	if in.gathering != nil {
		in.gathering.Stop()
		in.gathering = nil
	}
	if in.paced = in.alone(); !in.paced {
		n, in.peak = min(len(in.waiting), maxGroup), 0
	}
	in.current, in.waiting = in.waiting[:n], slices.Clone(in.waiting[n:])
	for _, p := range in.current {
		p.future = in.append(p.data, enqueueTimeout)
	}
	go in.settle(in.current)
}

// settle tells each of a group what became of it. Where that is a failure, nothing may
// be applied that would have the next group go.
func (in *intake) settle(group []*proposal) {
	for _, p := range group {
		p.done <- p.future.Error()
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.current) > 0 && in.current[0] == group[0] {
		in.offerLocked()
	}
}

// withdraw takes back a command that was not handed on yet.
func (in *intake) withdraw(p *proposal) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	i := slices.Index(in.waiting, p)
	if i < 0 {
		return false
	}
	in.waiting = slices.Delete(in.waiting, i, i+1)
	return true
}
