package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const (
	// steadyRate is the number of puts per second that run concurrently with a command. It is far below what any of
	// the systems can serve.
	steadyRate        = 200
	steadyConnections = 6
	// steadyCall is the timeout of a put.
	steadyCall = 30 * time.Second
	// kept is the distance between the keys that the steady puts write. These keys end in 0, and backup/delete deletes
	// all others.
	kept = 10
)

// beside sends puts at a steady rate while work runs, and adds their latencies to the result of work. A put is
// timed from when it was due, so a stalled server delays all puts that were due during the stall. A put that fails
// counts both with its latency and as an error.
func (b *bench) beside(ctx context.Context, s drivers.System, work func() (result, error)) (r result, err error) {
	session, err := s.Open(ctx, steadyConnections, drivers.Everywhere)
	if err != nil {
		return r, err
	}
	defer session.Close()
	one := func(n int) error {
		once, cancel := context.WithTimeout(ctx, steadyCall)
		defer cancel()
		return session.Do(once, drivers.Put, n, b.key(rand.IntN(b.keys/kept)*kept), b.value)
	}
	for n := range steadyConnections { // opens every connection before the measurement
		if err := one(n); err != nil {
			return r, err
		}
	}
	var errs stats.Tally
	all := stats.Steadily(time.Second/steadyRate, func(n int) {
		if err := one(n); err != nil {
			errs.Add(err)
		}
	}, func() { r, err = work() })
	r.Ops, r.Latency = all.TotalCount(), all.Summary()
	r.Errors, r.ErrorTexts = errs.Take()
	return r, err
}
