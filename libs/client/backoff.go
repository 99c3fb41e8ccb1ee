package client

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// Pauses between attempts grow from firstPause, doubling, up to a limit that
// depends on what failed: a new leader is there within a fraction of a second,
// a queue that is full wants to be left alone, from the first time on.
const (
	firstPause    = 5 * time.Millisecond
	noLeaderPause = 80 * time.Millisecond
	busyPause     = time.Second

	overloadedPause = 100 * time.Millisecond

	// lastAttempt is the time that must be left after a pause that a node has asked for.
	lastAttempt = 50 * time.Millisecond
)

// backoff is the pauses of one call. Each is random between its half and its
// whole, so that those who failed together do not come back together.
type backoff struct{ pauses wait.Backoff }

func newBackoff() *backoff { return &backoff{wait.Backoff{First: firstPause, Max: busyPause}} }

// atLeast has the next pause be no shorter than d.
func (b *backoff) atLeast(d time.Duration) { b.pauses.AtLeast(d) }

func (b *backoff) duration(limit time.Duration) time.Duration {
	return jittered(min(b.pauses.Next(), limit))
}

// jittered is random between the half of d and d.
func jittered(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// sleepAfter pauses after a failure, at least for as long as the node has asked. It returns false
// if ctx ended meanwhile, and at once if such a pause would leave no time for the answer: a
// refusal is certain, and a timeout is not.
func (b *backoff) sleepAfter(ctx context.Context, f *failure) bool {
	after := f.err.RetryAfter
	d := max(b.duration(f.pause), after+rand.N(after/4+1))
	if deadline, ok := ctx.Deadline(); ok && after > 0 && time.Until(deadline) <= d+lastAttempt {
		return false
	}
	return wait.Sleep(ctx, d)
}

// sleep pauses; false if ctx ended meanwhile.
func (b *backoff) sleep(ctx context.Context, limit time.Duration) bool {
	return wait.Sleep(ctx, b.duration(limit))
}
