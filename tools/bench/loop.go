package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/latency"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// bench holds what all rows share.
type bench struct {
	home   string // the folder of the system that runs
	time   time.Duration
	round  int           // of the measurement, from 0
	quiet  time.Duration // after a fill
	keys   int           // how many keys the load writes and reads
	value  []byte
	relay  *latency.Relay // between the servers, if the rows need one
	traces string         // the folder for this system's traces; see --traces
	// profile is called when a measurement begins and gives what waits for it to
	// be saved.
	profile func(ctx context.Context, d time.Duration) (wait func())
}

func newBench(o options) *bench {
	return &bench{
		time: o.time, quiet: o.quiet, keys: o.keys, traces: o.traces, value: []byte(strings.Repeat("x", o.valueBytes)),
		profile: func(context.Context, time.Duration) func() { return func() {} },
	}
}

func (b *bench) key(i int) string { return fmt.Sprintf("%s%08d", drivers.Prefix, i) }

// window measures for a time what goes on meanwhile, after a lead-in. begin and
// end are called at its ends.
func (b *bench) window(ctx context.Context, servers *procs.Group, d time.Duration, begin, end func()) result {
	wait.Sleep(ctx, d/5)
	m := measureFrom(servers)
	begin()
	finish := b.profile(ctx, d)
	wait.Sleep(ctx, d)
	end()
	r := m.result()
	finish()
	return r
}

// measure is a measurement that has begun.
type measure struct {
	servers *procs.Group
	before  procs.Usage
	driver  float64
	began   time.Time
}

func measureFrom(servers *procs.Group) measure {
	before := servers.Usage()
	before.CPUSeconds, before.Written = servers.CPU(), servers.Written() // again, because reading the rest takes milliseconds
	return measure{servers, before, procs.DriverCPU(), time.Now()}
}

func (m measure) result() result {
	return result{Elapsed: time.Since(m.began), DriverCPU: procs.DriverCPU() - m.driver, Usage: m.servers.Usage().Since(m.before)}
}

// countSyncs returns a function that divides the servers' syncs since now by a number of operations. That gives 0 if a server
// does not answer.
func countSyncs(ctx context.Context, servers *procs.Group) func(operations int) float64 {
	before, errBefore := servers.Syncs(ctx)
	return func(operations int) float64 {
		after, err := servers.Syncs(ctx)
		if errBefore != nil || err != nil {
			return 0
		}
		return over(float64(after-before), float64(operations))
	}
}

// closedLoop has clients do one operation after the other, and counts those that
// end in the window. It fails if more than one in a hundred does.
func (b *bench) closedLoop(ctx context.Context, servers *procs.Group, clients int, do func(ctx context.Context, client, i int) error) (result, error) {
	syncsPer := countSyncs(ctx, servers)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var sent atomic.Int64
	var counting atomic.Bool
	var errs stats.Tally
	all := stats.NewLatencies()
	var mu sync.Mutex // over all
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			mine := stats.NewLatencies()
			for i := 0; ctx.Err() == nil; i++ {
				sent.Add(1)
				began := time.Now()
				err := do(ctx, c, i)
				switch {
				case ctx.Err() != nil:
				case err != nil:
					errs.Add(err) // in the lead-in too: it should have none
					wait.Sleep(ctx, errorPause)
				case counting.Load():
					mine.Record(time.Since(began))
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all.Merge(mine.Histogram)
		})
	}
	r := b.window(ctx, servers, b.time, func() { counting.Store(true) }, func() { counting.Store(false) })
	cancel()
	wg.Wait()
	r.Ops, r.Latency, r.SyncsPerOp = all.TotalCount(), all.Summary(), syncsPer(int(sent.Load()))
	first := errs.First
	r.Errors, r.ErrorTexts = errs.Take()
	if r.Errors*100 > r.Ops {
		return r, fmt.Errorf("%d errors beside %d operations: %w", r.Errors, r.Ops, first)
	}
	return r, nil
}

// errorPause is how long a client waits after an error.
const errorPause = 5 * time.Millisecond
