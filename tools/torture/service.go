//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/probe"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	serviceKeys = "/service/"
	// serviceRounds is how often each kind of request must succeed. Once could be luck between two elections.
	serviceRounds = 3
	// serviceTimeout bounds all rounds together. With syncs of 2 s, they take about 40 s.
	serviceTimeout = 2 * time.Minute
)

// requireService fails unless new clients of each node and each gateway get writes, events, reads and
// lease renewals. They may repeat requests, so this checks progress and not speed.
func (f *fault) requireService() error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(f.ctx, serviceTimeout)
	defer cancel()
	var checks []func() error
	for _, n := range f.c.present() {
		checks = append(checks, func() error {
			c, err := client.Connect(ctx, n.url(), client.GivenServersOnly(), client.NATS(f.c.login...))
			if err != nil {
				return fmt.Errorf("%s accepts no client: %w", n.Name(), err)
			}
			defer c.Close()
			return checkService(ctx, n.Name(), probe.Native(c))
		})
	}
	for _, endpoint := range f.c.endpoints() {
		checks = append(checks, func() error {
			c := f.c.dialEtcd([]string{endpoint})
			defer c.Close()
			return checkService(ctx, "gateway-"+endpoint, probe.Etcd(c))
		})
	}
	if err := errors.Join(concurrently(checks)...); err != nil {
		return f.unlessInterrupted(err)
	}
	f.note("served in %.1f s", time.Since(began).Seconds())
	return nil
}

// checkService makes the requests of one client. Its watch and its leases end with ctx.
func checkService(ctx context.Context, server string, c probe.Client) error {
	key := serviceKeys + server
	var seen sync.Map // its keys are the values of the events
	err := wait.Retry(ctx, retryPause, func() error { return c.Watch(ctx, key, func(value string) { seen.Store(value, true) }) })
	if err != nil {
		return fmt.Errorf("%s serves no watch: %w", server, err)
	}
	for round := 1; round <= serviceRounds; round++ {
		value := strconv.FormatInt(time.Now().UnixNano(), 10)
		for _, step := range []struct {
			name string
			try  func() error
		}{
			{"write", func() error { return c.Put(ctx, key, value) }},
			{"read", func() error { return c.Get(ctx, key) }},
			{"event", func() error {
				if _, ok := seen.Load(value); !ok {
					return errors.New("the watch has not delivered an acknowledged write")
				}
				return nil
			}},
			{"lease renewal", func() error {
				_, err := c.Lease(ctx)
				return err
			}},
		} {
			if err := wait.Retry(ctx, retryPause, step.try); err != nil {
				return fmt.Errorf("%s serves no %s in round %d: %w", server, step.name, round, err)
			}
		}
	}
	return nil
}

// concurrently runs all functions at once, and returns the errors of those that have failed.
func concurrently(all []func() error) (errs []error) {
	results := make(chan error)
	for _, one := range all {
		go func() { results <- one() }()
	}
	for range all {
		if err := <-results; err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// unlessInterrupted drops the error of a check that the end of the run has cut short.
func (f *fault) unlessInterrupted(err error) error {
	select {
	case <-f.ctx.Done():
		return nil
	default:
		return err
	}
}
