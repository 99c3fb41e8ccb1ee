package drivers

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// StartTimeout bounds a cluster's start.
const StartTimeout = 2 * time.Minute

// allReady waits until each of n servers is.
func allReady(ctx context.Context, n int, ready func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	if err := procs.InParallel(n, func(i int) error { return ready(ctx, i) }); err != nil {
		return fmt.Errorf("not all servers answer: %w", err)
	}
	return nil
}

// answers repeats a question, each time with a short timeout, until it is confirmed or ctx ends.
func answers(ctx context.Context, ask func(context.Context) bool) error {
	wait.Poll(ctx, 5*time.Millisecond, func() bool {
		once, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		return ask(once)
	})
	return ctx.Err()
}
