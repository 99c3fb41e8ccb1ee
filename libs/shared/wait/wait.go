// Package wait has the primitives with which goroutines wait for each other, for a condition and
// for time to pass. Every wait ends with its context.
package wait

import (
	"context"
	"time"
)

// Signal wakes one receiver. Notifications that arrive before it wakes count as one.
type Signal chan struct{}

// NewSignal returns a signal that has not been notified.
func NewSignal() Signal { return make(Signal, 1) }

// Notify never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Sleep reports whether d passed before ctx ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}

// Until polls ok, and reports whether it became true before ctx ended.
func Until(ctx context.Context, ok func() bool) bool { return Poll(ctx, 2*time.Millisecond, ok) }

// Poll is Until with the given pause between calls. It calls ok at least once.
func Poll(ctx context.Context, pause time.Duration, ok func() bool) bool {
	for !ok() {
		if !Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// Retry calls try until it succeeds. If ctx ends first, it returns the last error.
func Retry(ctx context.Context, pause time.Duration, try func() error) (err error) {
	Poll(ctx, pause, func() bool {
		err = try()
		return err == nil
	})
	return err
}
