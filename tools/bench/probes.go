package main

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const (
	// probeInterval is the time between two probes, and thus the resolution of their result.
	probeInterval = 5 * time.Millisecond
	// probeCall is the timeout of a probe. It only limits the number of probes in flight.
	probeCall = time.Second
	// probeConnections is one for each server.
	probeConnections = failoverNodes
)

// probes are puts that are sent at a steady rate, whether or not earlier ones have been answered. They show when a
// cluster accepts writes again. The writers cannot show that, because each of them may still be waiting for a call
// that was lost with the leader.
type probes struct {
	gaps
	stop func()
}

// startProbes sends probes until stop is called.
func (b *bench) startProbes(ctx context.Context, s drivers.System) (*probes, error) {
	session, err := s.Open(ctx, probeConnections, drivers.Movable)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	p := &probes{each: make([]gap, 1)}
	p.reset(time.Now())
	send := func(n int) {
		began := time.Now()
		once, stop := context.WithTimeout(ctx, probeCall)
		defer stop()
		err := session.Do(once, drivers.Put, n%probeConnections, b.key(failoverWriters), b.value)
		p.returned(0, began, time.Now(), err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { stats.Steadily(probeInterval, send, func() { <-ctx.Done() }) })
	p.stop = func() {
		cancel()
		wg.Wait()
		session.Close()
	}
	return p, nil
}

// longestGap returns the longest time without an acknowledged probe since the last reset, in milliseconds.
func (p *probes) longestGap() float64 {
	var r result
	p.into(&r, time.Now())
	return r.Failover.Gap
}

// disturb calls fault while writers and probes are running, and returns what they saw.
func (b *bench) disturb(ctx context.Context, s drivers.System, fault func(leader int)) (result, error) {
	p, err := b.startProbes(ctx, s)
	if err != nil {
		return result{}, err
	}
	defer p.stop()
	w, err := b.startWriters(ctx, s, drivers.AroundLeader)
	if err != nil {
		return result{}, err
	}
	defer w.stop()
	leader, err := s.Leader(ctx)
	if err != nil {
		return result{}, err
	}
	w.atFailedNode = func(client int) bool { return client%failoverNodes == leader }
	began := time.Now()
	p.reset(began)
	fault(leader)
	r := w.since(ctx, began)
	r.Failover.ProbeGap = p.longestGap()
	return r, nil
}
