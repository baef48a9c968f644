package cluster_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-secrets/coffer/cluster"
)

// handed is a Raft that is told what becomes of commands.
type handed struct {
	got      chan string
	outcomes map[string]chan error
}

func newHanded(names ...string) *handed {
	h := &handed{got: make(chan string, 1000), outcomes: make(map[string]chan error)}
	for _, name := range names {
		h.outcomes[name] = make(chan error, 1)
	}
	return h
}

func (h *handed) apply(data []byte, _ time.Duration) raft.ApplyFuture {
	h.got <- string(data)
	return future{h.outcomes[string(data)]}
}

// taken are the commands that have been handed on since the last look.
func (h *handed) taken() []string {
	var all []string
	for {
		select {
		case name := <-h.got:
			all = append(all, name)
		default:
			return all
		}
	}
}

type future struct{ outcome <-chan error }

func (f future) Error() error  { return <-f.outcome }
func (f future) Response() any { return nil }
func (f future) Index() uint64 { return 0 }

// TestIntake: alone, a node hands on one command at once, and what comes until that is
// being applied together; who gives up meanwhile has nothing proposed.
func TestIntake(t *testing.T) {
	t.Parallel()
	h := newHanded("a", "b", "c", "d", "e", "f")
	in := cluster.NewIntake(h.apply, true)
	expect := func(want ...string) {
		t.Helper()
		if got := h.taken(); !slices.Equal(got, want) {
			t.Fatalf("handed on: %q, not %q", got, want)
		}
	}
	a, withdrawA := in.Submit("a")
	expect("a")
	b, _ := in.Submit("b")
	_, withdrawC := in.Submit("c")
	d, withdrawD := in.Submit("d")
	expect()
	if withdrawA() || !withdrawC() || withdrawC() {
		t.Error("what was withdrawn is not what was not proposed")
	}
	in.Next()
	expect("b", "d")
	if withdrawD() {
		t.Error("a command was withdrawn that was proposed")
	}
	h.outcomes["a"] <- nil
	if err := <-a; err != nil {
		t.Error(err)
	}
	// A group that fails is never applied: the next goes when it is settled.
	e, _ := in.Submit("e")
	expect()
	lost := errors.New("lost")
	h.outcomes["b"] <- lost
	h.outcomes["d"] <- lost
	h.outcomes["e"] <- nil
	for name, done := range map[string]<-chan error{"b": b, "d": d, "e": e} {
		if err := <-done; (name == "e") != (err == nil) {
			t.Errorf("%s: %v", name, err)
		}
	}
	expect("e")
	in.Next() // nothing waits
	in.Submit("f")
	expect("f")
}

// groups submits commands at once, and returns the sizes of the groups that are handed on
// while one after the other is applied, until no time has to pass.
func groups(in *cluster.Intake, h *handed, commands int) (sizes []int) {
	for range commands {
		in.Submit("")
	}
	for group := h.taken(); len(group) > 0; group = h.taken() {
		sizes = append(sizes, len(group))
		in.Next()
	}
	return sizes
}

// TestIntakeGroups: alone, a group is about half of the callers and no larger than what Raft
// takes without a wait. A small one waits for more, but only once after a load has ended.
func TestIntakeGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHanded("")
		defer close(h.outcomes[""])
		in := cluster.NewIntake(h.apply, true)
		for i, step := range []struct {
			commands   int
			sizes      []int
			afterAWait int
		}{
			{commands: 5, sizes: []int{1, 4}},
			{commands: 32, sizes: []int{1, 17, 14}},
			{commands: 32, sizes: []int{14, 17}, afterAWait: 1},
			{commands: 1, sizes: []int{1}},
			{commands: 600, sizes: []int{1, 248, 248}, afterAWait: 103},
		} {
			sizes := groups(in, h, step.commands)
			<-time.After(2 * time.Millisecond) // of the bubble
			if late := len(h.taken()); !slices.Equal(sizes, step.sizes) || late != step.afterAWait {
				t.Errorf("step %d: groups of %v, and %d commands after a wait", i, sizes, late)
			}
			in.Next()
		}
	})
}

// TestIntakeWithPeers: nothing waits for a group.
func TestIntakeWithPeers(t *testing.T) {
	t.Parallel()
	h := newHanded("")
	defer close(h.outcomes[""])
	in := cluster.NewIntake(h.apply, false)
	for _, commands := range []int{600, 1} {
		if sizes := groups(in, h, commands); !slices.Equal(sizes, []int{commands}) {
			t.Errorf("%d commands: groups of %v", commands, sizes)
		}
	}
}
