package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// settleFor is how long the measurement continues after a step, so that it includes the step's background work.
	settleFor   = 3 * time.Second
	memoryEvery = 20 * time.Millisecond
)

// result is what happened during a step.
type result struct {
	step
	took    time.Duration
	longest time.Duration // of a write, from when it was due
	writes  int
	failed  int
	failure error // of the first write that failed
	memory  int64 // the peak of any node, without mapped files
	written int64 // by all nodes, to the disk
}

// measure runs a step under the steady load.
func (c *cluster) measure(ctx context.Context, s step) (result, error) {
	r := result{step: s}
	during, end := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { c.writeSteadily(ctx, during, &r) })
	wg.Go(func() { c.sample(during, &r) })
	began := time.Now()
	err := s.run(ctx)
	r.took = time.Since(began)
	if err == errStopped {
		r.name, err = r.name+", "+err.Error(), nil
	}
	if err == nil {
		wait.Sleep(ctx, settleFor)
	}
	end()
	wg.Wait()
	return r, cmp.Or(err, ctx.Err())
}

// writeSteadily overwrites random keys at a fixed rate until during ends, and waits for the answers.
// It does not slow down when they are late.
func (c *cluster) writeSteadily(ctx, during context.Context, r *result) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	defer wg.Wait()
	for due := time.Now(); wait.Sleep(during, time.Until(due)); due = due.Add(time.Second / time.Duration(c.rate)) {
		wg.Go(func() {
			_, err := c.writer.Put(ctx, c.key(c.deleted()+rand.IntN(c.keys-c.deleted())), c.value)
			mu.Lock()
			defer mu.Unlock()
			r.writes, r.longest = r.writes+1, max(r.longest, time.Since(due))
			if err != nil {
				r.failed, r.failure = r.failed+1, cmp.Or(r.failure, err)
			}
		})
	}
}

// sample records the nodes' memory and disk writes until ctx ends.
func (c *cluster) sample(ctx context.Context, r *result) {
	written := map[int]int64{} // by process, at the last sample
	for first := true; first || wait.Sleep(ctx, memoryEvery); first = false {
		for _, n := range c.nodes {
			pid := n.Pid()
			r.memory = max(r.memory, procField(fmt.Sprintf("/proc/%d/status", pid), "RssAnon:")<<10)
			now := max(written[pid], procField(fmt.Sprintf("/proc/%d/io", pid), "write_bytes:"))
			if !first {
				r.written += now - written[pid]
			}
			written[pid] = now
		}
	}
}

// procField is the number after a name in a file of /proc, or 0 if there is none.
func procField(path, name string) int64 {
	b, _ := os.ReadFile(path)
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			n, _ := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			return n
		}
	}
	return 0
}
