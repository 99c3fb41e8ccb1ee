package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/latency"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
)

// idleShare is more of a core than an idle cluster takes.
const idleShare = 0.3

// runner runs the rows of one repeat on one system.
type runner struct {
	options
	report *report
	system drivers.System
	dir    string
	turn   int // the repeat, from 0
	// isBaseline is set if the system runs the programs of --baseline.
	isBaseline bool

	*bench
	running     bool
	cannotStart bool // no further row is tried
	clusters    int
	roundTrip   time.Duration // of the running cluster
}

// name returns the name under which the system's results are reported.
func (r *runner) name() string {
	if r.isBaseline {
		return r.system.Name() + baselineSuffix
	}
	return r.system.Name()
}

// alternate runs the wanted rows on the runners, whose clusters run side by side. The runners take turns with each
// row, so that a change in the machine's speed affects all of them alike.
func alternate(ctx context.Context, rows []row, rounds int, runners ...*runner) {
	for _, r := range runners {
		defer r.end()
	}
	for _, x := range rows {
		for round := range rounds {
			for _, r := range drivers.Rotate(runners, round) {
				if r.runs(x) && ctx.Err() == nil {
					r.measure(ctx, x, round)
				}
			}
		}
	}
}

// runs reports whether a row is to be measured on this system.
func (r *runner) runs(x row) bool {
	_, relays := r.system.(drivers.Distant)
	if r.cannotStart || x.relayed && !relays || !x.relayed && r.system.Name() == drivers.Zoned {
		return false
	}
	return r.wanted(x.name, r.system.Name(), r.turn) && r.system.Has(x.needs)
}

// measure runs a row once, and reports its result or its failure.
func (r *runner) measure(ctx context.Context, x row, round int) {
	if err := r.prepare(ctx, x, round); err != nil {
		if ctx.Err() == nil {
			r.report.fail(x.name, r.name(), fmt.Errorf("starting: %w", err))
		}
		r.cannotStart = true
		return
	}
	if round == 0 {
		fmt.Fprintln(os.Stderr, r.name(), x.name)
	}
	r.round = round
	res, err := r.one(ctx, x)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		r.report.fail(x.name, r.name(), err)
	} else {
		r.report.add(x.name, r.name(), res)
		if round == 0 {
			r.profileOf(ctx, x)
		}
	}
	if err != nil || x.fresh && (!x.reusable || round == r.rounds-1) {
		r.end() // the next measurement has a new cluster
		return
	}
	r.system.Servers().Settle(ctx, idleShare, r.bench.quiet) // its background work must not slow down the next system
}

// prepare has a cluster run that the row can use.
func (r *runner) prepare(ctx context.Context, x row, round int) (err error) {
	if r.running && (!x.fresh || round > 0) && x.relayed == (r.relay != nil) && x.roundTrip == r.roundTrip {
		return nil
	}
	r.end()
	r.bench = newBench(r.options)
	if r.options.traces != "" {
		r.bench.traces = filepath.Join(r.options.traces, r.name())
	}
	r.clusters++
	r.home = filepath.Join(r.dir, fmt.Sprint(r.name(), r.clusters))
	if err := os.MkdirAll(r.home, 0o700); err != nil {
		return err
	}
	r.running, r.roundTrip = true, x.roundTrip
	if s, ok := r.system.(drivers.Resizable); ok {
		s.Resize(x.nodes)
	}
	if x.relayed {
		if r.relay, err = latency.New(x.roundTrip); err != nil {
			return err
		}
	}
	if s, ok := r.system.(drivers.Distant); ok {
		s.Through(r.relay)
	}
	if err := r.system.Start(ctx, r.home); err != nil || x.fresh {
		return err
	}
	if err := r.fill(ctx, r.system, r.bench.keys); err != nil {
		return err
	}
	if err := r.use(ctx, r.system, r.aging); err != nil {
		return err
	}
	wait.Sleep(ctx, r.bench.quiet)
	return nil
}

// end kills the cluster and removes its data.
func (r *runner) end() {
	if r.running {
		r.system.Stop()
		r.relay.Close()
		os.RemoveAll(r.home)
		r.running = false
	}
}

func (r *runner) one(ctx context.Context, x row) (result, error) {
	limit := r.rowTimeout + 2*r.bench.time
	if x.fresh {
		limit = r.loadTimeout
	} else if x.long {
		limit += 2 * sustainedFactor * r.bench.time
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done in %v", limit))
	defer cancel()
	res, err := x.run(ctx, r.bench, r.system)
	if ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), err)
	}
	return res, err
}

// profileOf runs a row of ours once more, for its profiles.
func (r *runner) profileOf(ctx context.Context, x row) {
	ours := drivers.OursIn(r.system)
	if ours == nil || r.turn > 0 || r.profiles == "" || x.breaks || !pattern.MatchesAny(r.profileRows, x.name) {
		return
	}
	p := profiler{filepath.Join(r.profiles, r.name())}
	plain := r.profile
	r.profile = func(ctx context.Context, d time.Duration) func() { return p.begin(ctx, ours, x.name, d) }
	_, err := r.one(ctx, x)
	r.profile = plain
	if err != nil {
		r.report.fail(x.name+", profiled", r.name(), err)
		return
	}
	fmt.Fprintln(os.Stderr, "saved profiles: go tool pprof -top", p.path(x.name, "leader"))
}
