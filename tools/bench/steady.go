package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

const (
	// steadyRate is how many puts a second go on beside a command: far from what any
	// system can do.
	steadyRate        = 200
	steadyConnections = 6
	// steadyCall bounds a put.
	steadyCall = 30 * time.Second
	// kept: every tenth key, which ends in 0, outlives the deletion of the others, and the
	// steady puts go to these alone.
	kept = 10
)

// beside has puts go on at a steady rate while work runs, and adds to its result how long
// they took. Each is timed from when it was due, so a server that stops for a while delays
// all that were due meanwhile. One that fails counts with its time, and as an error.
func (b *bench) beside(ctx context.Context, s system, work func() (result, error)) (r result, err error) {
	session, err := s.open(ctx, steadyConnections, everywhere)
	if err != nil {
		return r, err
	}
	defer session.close()
	one := func(n int) error {
		once, cancel := context.WithTimeout(ctx, steadyCall)
		defer cancel()
		return session.do(once, put, n, b.key(rand.IntN(b.keys/kept)*kept), b.value)
	}
	for n := range steadyConnections { // to begin with, all are connected
		if err := one(n); err != nil {
			return r, err
		}
	}
	var errs tally
	all := steadily(time.Second/steadyRate, func(n int) {
		if err := one(n); err != nil {
			errs.add(err)
		}
	}, func() { r, err = work() })
	r.Ops, r.latency = all.TotalCount(), all.summary()
	errs.into(&r)
	return r, err
}

// steadily starts a request at every interval while during runs, without waiting for earlier ones.
// It returns when all are complete, with their times from when they were due.
func steadily(interval time.Duration, do func(n int), during func()) latencies {
	ctx, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		during()
	}()
	all := lockedLatencies{latencies: newLatencies()}
	var requests sync.WaitGroup
	for n, due := 0, time.Now().Add(interval); wait.Sleep(ctx, time.Until(due)); n, due = n+1, due.Add(interval) {
		requests.Go(func() {
			do(n)
			all.mu.Lock()
			defer all.mu.Unlock()
			all.record(time.Since(due))
		})
	}
	requests.Wait()
	return all.latencies
}
