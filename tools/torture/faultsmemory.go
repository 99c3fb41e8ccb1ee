//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The fault large-results gives the nodes the settings of a container with nodeMemoryMiB. Its results add up to several times that.
const (
	nodeMemoryMiB     = 256
	resultValueBytes  = 500_000
	resultClients     = 30
	resultsEach       = 50
	memorySamplePause = 20 * time.Millisecond
)

// largeResults has a follower miss many small transactions with large results. The run fails if a node exceeds its memory while it
// serves them, or while it catches up.
func (f *fault) largeResults() error {
	for _, n := range f.c.present() {
		p := n.member.(*child)
		defer func(env []string) { p.env = env }(p.env) // from its next start on
		p.env = slices.Concat(p.env, []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", nodeMemoryMiB*3/4)})
		if err := errors.Join(f.restart(n), f.c.healthy(f.ctx)); err != nil {
			return f.unlessInterrupted(err)
		}
	}
	ctx, stop := context.WithCancel(f.ctx)
	defer stop()
	return f.unlessInterrupted(errors.Join(concurrently([]func() error{
		func() error { return f.watchMemory(ctx) },
		func() error {
			defer stop()
			absent := f.follower()
			absent.Kill()
			return errors.Join(f.readLargeResults(), absent.Start(), f.c.healthy(f.ctx))
		},
	})...))
}

// readLargeResults sends compare-and-sets that fail, and return the current value.
func (f *fault) readLargeResults() error {
	const key = noisyKeys + "large"
	err := f.c.until(f.ctx, "the put of a large value", func() error {
		_, err := f.c.admin.Put(f.ctx, key, make([]byte, resultValueBytes))
		return err
	})
	if err != nil {
		return err
	}
	swap := func() error {
		res, err := f.c.admin.Txn().If(client.ModRevision(key).Equal(1)).Then(client.Put(key, nil)).Else(client.Get(key)).Commit(f.ctx)
		if err == nil && res.Succeeded {
			f.c.fail("a false condition on %s has held", key)
		}
		return err
	}
	sender := func() (err error) {
		for i := 0; i < resultsEach && err == nil; i++ {
			err = f.c.until(f.ctx, "a transaction with a large result", swap)
		}
		return err
	}
	err = errors.Join(concurrently(slices.Repeat([]func() error{sender}, resultClients))...)
	_, _ = f.c.admin.Delete(f.ctx, key) // it only takes space
	return err
}

// watchMemory fails if a node has more than nodeMemoryMiB of anonymous memory before ctx ends.
func (f *fault) watchMemory(ctx context.Context) error {
	var peakMiB float64
	for wait.Sleep(ctx, memorySamplePause) {
		for _, n := range f.c.present() {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.member.(*child).Pid()))
			kib, _ := numberAfter(status, "RssAnon:") // 0 while the node is down
			if peakMiB = max(peakMiB, kib/1024); peakMiB > nodeMemoryMiB {
				return fmt.Errorf("%s uses %.0f MiB of anonymous memory, the limit is %d", n.Name(), peakMiB, nodeMemoryMiB)
			}
		}
	}
	f.note("at most %.0f MiB", peakMiB)
	return nil
}
