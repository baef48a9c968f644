package server

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	gauges "runtime/metrics"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-secrets/coffer/cluster"
	"github.com/coffer-secrets/coffer/cmd/internal/config"
	"github.com/coffer-secrets/coffer/cmd/internal/resident"
)

// The heap grows by these parts of what is live before it is collected: by as much as
// its size allows, and never by less than the smaller, with which the collector would
// run all the time.
const (
	mostGrowth  = 300
	leastGrowth = 60
)

// profiledBytes is how much is allocated from one sample for the profile of the heap
// to the next. At Go's 512 KiB a node under load took some hundred stacks a second,
// deep ones, which was a sixtieth of its time.
const profiledBytes = 8 << 20

// spareProcessors are Go's processors beyond those of the machine. The
// goroutine that waits for the log's fsync gives its processor away and has to
// find another one when it goes on, in the queue behind all that serve requests;
// with some to spare it is the kernel that decides, which favours who has waited.
const spareProcessors = 2

// tuneProcessors sets how many goroutines run at once, unless the operator of the
// process has.
func tuneProcessors() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareProcessors)
	}
}

// Bounds of what a node takes by itself. More than the largest made no write faster and
// reads by a tenth: the files of the store are in the machine's own cache.
const (
	defaultMemory = 144 << 20
	leastMemory   = config.MinMemoryLimit
	// fixedMemory is what a node has besides Go's heap: the program, and mapped pages of
	// the log.
	fixedMemory = 70 << 20
	// leastHeap is half as much again as what lives in the heap of a node that does little.
	leastHeap = 32 << 20
)

// memory is what a node's parts may take, in bytes.
type memory struct {
	// heap is up to where the collector lets garbage lie.
	heap int64
	// cache holds blocks and rows of the state, memTable what is not on disk yet.
	cache, memTable int64
	// log is what may be in a Raft log in bolt, which maps it, since the last snapshot and behind it.
	log int64
	// bodies are those of all requests that are under way.
	bodies int64
	// callers holds the tokens, identities and ACLs of recent callers.
	callers int64
}

// divide shares a limit out; 0 is for as much as suits the machine.
func divide(limit int64) memory {
	if limit == 0 {
		limit = min(defaultMemory, max(leastMemory, available()*3/4))
	}
	heap := max(limit-fixedMemory, leastHeap)
	return memory{heap: heap, cache: heap / 9, memTable: min(heap/12, 64<<20), log: min(heap/18, 64<<20), bodies: heap / 6, callers: heap / 6}
}

// leastWALBytes is that much of a log in raft-wal, which takes no memory. A follower that lacks
// less gets entries instead of the whole state: under full load, it may stall for a second.
const leastWALBytes = 32 << 20

// logBytes is what may be in a kind of log store since the last snapshot, and behind it.
func (m memory) logBytes(store string) int64 {
	if store == cluster.LogStoreBolt {
		return m.log
	}
	return max(m.log, leastWALBytes)
}

// available is what the machine has, or the process's control group may use. Where
// neither is told there is no bound.
func available() int64 {
	least := int64(math.MaxInt64 / 4)
	text, _ := os.ReadFile("/proc/meminfo")
	if _, rest, ok := strings.Cut(string(text), "MemTotal:"); ok {
		if fields := strings.Fields(rest); len(fields) > 0 {
			if kb, err := strconv.ParseInt(fields[0], 10, 64); err == nil {
				least = min(least, kb<<10)
			}
		}
	}
	return min(least, groupLimit("/"))
}

// groupLimit is the lowest limit of the process's control group and those above it.
// root is where the kernel's file systems are.
// https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files and, for
// version 1, https://docs.kernel.org/admin-guide/cgroup-v1/memory.html
func groupLimit(root string) int64 {
	least := int64(math.MaxInt64 / 4)
	text, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup")) // #nosec G304 -- the kernel's
	for line := range strings.Lines(string(text)) {
		_, group, _ := strings.Cut(line, ":")
		controllers, path, _ := strings.Cut(strings.TrimSpace(group), ":")
		switch controllers {
		case "":
			least = min(least, lowest(filepath.Join(root, "sys/fs/cgroup"), path, "memory.max"))
		case "memory":
			least = min(least, lowest(filepath.Join(root, "sys/fs/cgroup/memory"), path, "memory.limit_in_bytes"))
		}
	}
	return least
}

// lowest is the least number in a file of a group and of all above it.
func lowest(base, group, file string) int64 {
	least := int64(math.MaxInt64 / 4)
	for at := filepath.Join("/", group); ; at = filepath.Dir(at) {
		text, _ := os.ReadFile(filepath.Join(base, at, file)) // #nosec G304 -- the kernel's
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			least = min(least, n)
		}
		if at == "/" {
			return least
		}
	}
}

const (
	// memoryInterval is how often the heap is looked at.
	memoryInterval = 5 * time.Second
	// busyBytes is what a node allocates in that time if it does more than keep up
	// with its peers.
	busyBytes = 16 << 20
	// quietIntervals have to pass before what a load has left is given back.
	quietIntervals = 4
)

// collector sets the pace of the garbage collector, and gives memory back.
type collector struct {
	heap      int64
	growth    int // in percent
	allocated uint64
	quiet     int
	samples   []gauges.Sample
}

// tuneMemory sets the pace of the garbage collector, unless the process's operator
// has, and returns what keeps it right until its context ends.
func tuneMemory(heap int64) func(context.Context) {
	runtime.MemProfileRate = profiledBytes
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func(context.Context) {}
	}
	c := &collector{heap: heap, quiet: quietIntervals, samples: []gauges.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"},
	}}
	c.look()
	return func(ctx context.Context) {
		ticker := time.NewTicker(memoryInterval)
		defer ticker.Stop()
		for started := false; ; started = true {
			select {
			case <-ticker.C:
				if c.look() || !started { // the start leaves something too
					resident.Shrink()
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// look reports whether a load has ended, and left memory to give back.
func (c *collector) look() (idle bool) {
	gauges.Read(c.samples)
	before := c.growth
	idle = c.judge(c.samples[0].Value.Uint64(), c.samples[1].Value.Uint64())
	if c.growth != before {
		debug.SetGCPercent(c.growth)
	}
	return idle
}

// judge finds how far the heap may grow. A limit of the runtime's
// (https://go.dev/doc/gc-guide#Memory_limit) would keep it as small, but near one memory
// is given back and taken again all the time, which cost a tenth of the reads.
func (c *collector) judge(live, allocated uint64) (idle bool) {
	inUse := int64(min(max(live, 1), 1<<50)) // #nosec G115 -- bounded
	// A fifth is for stacks, for gaps, and for what comes while the collector runs.
	growth := (c.heap*4/5 - inUse) * 100 / inUse
	c.growth = int(min(mostGrowth, max(leastGrowth, growth/10*10)))
	if allocated-c.allocated > busyBytes {
		c.quiet = 0
	} else {
		c.quiet++
	}
	c.allocated = allocated
	return c.quiet == quietIntervals
}
