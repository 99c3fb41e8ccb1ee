package procs

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// InParallel calls do for 0 to n-1 at the same time and gives one of its errors.
func InParallel(n int, do func(i int) error) (err error) {
	errs := make(chan error, n)
	for i := range n {
		go func() { errs <- do(i) }()
	}
	for range n {
		if e := <-errs; e != nil {
			err = e
		}
	}
	return err
}

// Poll calls ok until it says so, for a while.
func Poll(d time.Duration, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	if !wait.Poll(ctx, 10*time.Millisecond, ok) {
		return fmt.Errorf("waited %v for %s", d, what)
	}
	return nil
}

// Settle waits until the processes use less than a share of a core for a moment, but not longer than timeout.
func (g *Group) Settle(ctx context.Context, share float64, timeout time.Duration) {
	const moment = 25 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		before := g.CPU()
		wait.Sleep(ctx, moment)
		if g.CPU()-before < share*moment.Seconds() {
			return
		}
	}
}
