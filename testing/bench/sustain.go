package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/coffer-secrets/coffer/testing/bench/load"
)

// sustainParts is into how many parts a long load is cut.
const sustainParts = 10

// measureSustained loads a server without a pause, and tells how it fares in each part of that
// time. Short rounds miss the cost of all that piles up: request ids, tombstones, files.
func measureSustained(ctx context.Context, o options) error {
	if len(o.works) == 0 {
		o.works = []string{works()[0].name}
	}
	fmt.Printf("%-24s %8s %9s %9s %9s %9s %7s %7s\n", "work", "until", "rate", "p50", "p99", "cpu", "memory", "errors")
	for _, w := range works() {
		if !slices.Contains(o.works, w.name) {
			continue
		}
		server, err := startServer(ctx, o)
		if err != nil {
			return err
		}
		err = sustain(ctx, o, w, server, os.Stdout)
		if server.stop(); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}

func sustain(ctx context.Context, o options, w work, server *target, out io.Writer) error {
	server.names = o.names
	s, err := w.prepare(&admin{ctx: ctx, target: server}, o.most())
	if err != nil {
		return err
	}
	list, stop, err := callers(ctx, server, w.node, o.most(), s)
	if err != nil {
		return err
	}
	defer stop()
	pace := load.Pace{For: o.sustain / sustainParts, Rate: o.rate}
	for part := range sustainParts {
		c := crew{workers: list, pid: server.pid}
		if err := c.round(ctx, pace, false, 0); err != nil {
			return err
		}
		got := c.rounds[0]
		each := c.used / time.Duration(max(1, len(got.Took)-got.Late))
		if _, err := fmt.Fprintf(out, "%-24s %8s %9.0f %9s %9s %9s %4d MB %7d\n", w.name, time.Duration(part+1)*pace.For, got.Rate,
			short(got.Quantile(0.5)), short(got.Quantile(0.99)), each.Round(time.Microsecond), c.memory>>20, got.Errors); err != nil {
			return err
		}
	}
	return nil
}
