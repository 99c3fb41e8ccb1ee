package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// failedOver is what 16 writers saw of a leader's end, milliseconds.
type failedOver struct {
	// Gap is the longest time between two acknowledged writes of any client,
	// ClientGap between two of one client.
	Gap       float64 `json:"gapMillis"`
	ClientGap float64 `json:"clientGapMillis"`
	// Call is the longest call, failed ones included.
	Call float64 `json:"callMillis"`
	// Stuck is how many clients waited for more than a second longer than Gap.
	Stuck int64 `json:"stuck"`
	// ProbeGap is the longest time between two acknowledged probes, in the rows that have them.
	ProbeGap float64 `json:"probeGapMillis,omitempty"`
	// FailedNode is what the clients of the failed leader saw, and OtherNodes what the rest saw.
	FailedNode writerGroup `json:"failedNode,omitzero"`
	OtherNodes writerGroup `json:"otherNodes,omitzero"`
}

// writerGroup is what some of the writers saw.
type writerGroup struct {
	// Wait is the longest time between two acknowledged writes of one of them.
	Wait   float64 `json:"waitMillis"`
	Errors int64   `json:"errors"`
}

// The figures of the two groups of writers.
var (
	leaderWait     = failoverOf(func(f *failedOver) float64 { return f.FailedNode.Wait })
	leaderErrors   = failoverOf(func(f *failedOver) float64 { return float64(f.FailedNode.Errors) })
	followerWait   = failoverOf(func(f *failedOver) float64 { return f.OtherNodes.Wait })
	followerErrors = failoverOf(func(f *failedOver) float64 { return float64(f.OtherNodes.Errors) })
)

const (
	failoverWriters = 16
	failoverNodes   = 3
	// failoverCall bounds a call.
	failoverCall = 10 * time.Second
	// A failover is looked at until every client has written again, at least and
	// at most so long.
	failoverLeast = 4 * time.Second
	failoverMost  = 15 * time.Second
)

func failoverRows() (rows []row) {
	for _, f := range []struct {
		name   string
		signal syscall.Signal
	}{{"graceful", syscall.SIGTERM}, {"kill", syscall.SIGKILL}, {"hang", syscall.SIGSTOP}} {
		rows = append(rows, row{name: "failover-" + f.name, needs: drivers.Outliving, breaks: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			return b.failover(ctx, s, f.signal)
		}})
	}
	rows = append(rows, row{name: "failover-rolling", needs: drivers.Outliving, breaks: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.restartAll(ctx, s)
	}})
	return append(rows, isolateRow(), row{name: "failover-replace", needs: drivers.Replacing, breaks: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.replaceAll(ctx, s.(drivers.Renewable))
	}})
}

// gaps keeps when each client's last write was acknowledged, and the longest
// times between.
type gaps struct {
	mu   sync.Mutex
	all  gap
	each []gap
	call time.Duration
	acks int64
	// atFailedNode reports whether a client was connected to the node that failed. It is nil if none fails.
	atFailedNode func(client int) bool
}

type gap struct {
	last    time.Time
	longest time.Duration
	errors  int64
}

func (g *gap) until(now time.Time) { g.longest = max(g.longest, now.Sub(g.last)) }

// reset forgets all gaps up to now.
func (g *gaps) reset(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all, g.call, g.acks = gap{last: now}, 0, 0
	for c := range g.each {
		g.each[c] = gap{last: now}
	}
}

// returned notes the end of a client's call.
func (g *gaps) returned(client int, began, now time.Time, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.call = max(g.call, now.Sub(began))
	if err != nil {
		g.each[client].errors++
		return
	}
	g.acks++
	for _, x := range []*gap{&g.all, &g.each[client]} {
		x.until(now)
		x.last = now
	}
}

// wrote tells whether every client has had a write acknowledged since then.
func (g *gaps) wrote(since time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, x := range g.each {
		if !x.last.After(since) {
			return false
		}
	}
	return true
}

// into ends all gaps now and sums them up.
func (g *gaps) into(r *result, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all.until(now)
	f := &failedOver{Gap: millis(g.all.longest), Call: millis(g.call)}
	for client, x := range g.each {
		x.until(now)
		f.ClientGap = max(f.ClientGap, millis(x.longest))
		if x.longest > g.all.longest+time.Second {
			f.Stuck++
		}
		if g.atFailedNode != nil {
			group := &f.OtherNodes
			if g.atFailedNode(client) {
				group = &f.FailedNode
			}
			group.Wait = max(group.Wait, millis(x.longest))
			group.Errors += x.errors
		}
	}
	r.Ops, r.Failover = g.acks, f
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

// writers are clients that each write one key after the other, until stop.
type writers struct {
	gaps
	errs stats.Tally
	stop func()
}

// startWriters returns when they have written for a while, which does not count.
func (b *bench) startWriters(ctx context.Context, s drivers.System, to drivers.Place) (*writers, error) {
	session, err := s.Open(ctx, failoverWriters, to)
	if err != nil {
		return nil, err
	}
	writing, cancel := context.WithCancel(ctx)
	w := &writers{gaps: gaps{each: make([]gap, failoverWriters)}}
	w.reset(time.Now())
	var wg sync.WaitGroup
	for c := range failoverWriters {
		wg.Go(func() {
			for writing.Err() == nil {
				began := time.Now()
				once, stop := context.WithTimeout(writing, failoverCall)
				err := session.Do(once, drivers.Put, c, b.key(c), b.value)
				stop()
				if writing.Err() != nil {
					return
				}
				w.returned(c, began, time.Now(), err)
				if err != nil {
					w.errs.Add(err)
					wait.Sleep(writing, errorPause)
				}
			}
		})
	}
	w.stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		session.Close()
	})
	wait.Sleep(ctx, 2*time.Second)
	w.errs.Take() // what was before is not the failover's
	w.reset(time.Now())
	return w, nil
}

// since is what they saw since then, when every one has written again.
func (w *writers) since(ctx context.Context, began time.Time) (r result) {
	happened := time.Now()
	wait.Sleep(ctx, failoverLeast)
	for !w.wrote(happened.Add(failoverLeast)) && time.Since(happened) < failoverMost && ctx.Err() == nil {
		wait.Sleep(ctx, 10*time.Millisecond)
	}
	r.Elapsed = time.Since(began)
	w.into(&r, time.Now())
	r.Errors, r.ErrorTexts = w.errs.Take()
	w.stop()
	return r
}

func (b *bench) failover(ctx context.Context, s drivers.System, signal syscall.Signal) (result, error) {
	var leader *procs.Proc
	r, err := b.disturb(ctx, s, func(i int) {
		leader = s.Servers().Procs[i]
		_ = leader.Signal(signal)
	})
	if err != nil {
		return r, err
	}
	return r, restore(ctx, s, leader, signal)
}

// restartPause separates the restarts of a rolling restart. It lets clients return to a server that they have lost.
const restartPause = 3 * time.Second

// restartAll stops and starts one server after the other, under the load of the writers.
func (b *bench) restartAll(ctx context.Context, s drivers.System) (r result, err error) {
	w, err := b.startWriters(ctx, s, drivers.AroundLeader)
	if err != nil {
		return r, err
	}
	defer w.stop()
	began := time.Now()
	for i, p := range s.Servers().Procs[:failoverNodes] {
		if i > 0 {
			wait.Sleep(ctx, restartPause)
		}
		if err := errors.Join(p.Signal(syscall.SIGTERM), restore(ctx, s, p, syscall.SIGTERM)); err != nil {
			return r, err
		}
	}
	return w.since(ctx, began), nil
}

// restore has an ended leader run again, and waits for all.
func restore(ctx context.Context, s drivers.System, p *procs.Proc, signal syscall.Signal) error {
	if signal == syscall.SIGSTOP {
		_ = p.Signal(syscall.SIGCONT)
		return s.Ready(ctx)
	}
	if !p.Wait(30 * time.Second) {
		return fmt.Errorf("%s did not end", p.Name)
	}
	if err := p.Start(); err != nil {
		return err
	}
	return s.Ready(ctx)
}
