package wait

import (
	"context"
	"time"
)

// Backoff gives the pauses between the attempts of something that fails. They double from First up
// to Max. It reads no clock, so a stall or a jump of the clock does not change them.
type Backoff struct {
	First, Max time.Duration
	next       time.Duration
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	pause := min(max(b.next, b.First), b.Max)
	b.next = 2 * pause
	return pause
}

// Sleep sleeps for the next pause, and reports whether the pause was over before ctx ended.
func (b *Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// AtLeast makes the next pause at least d, but no longer than Max.
func (b *Backoff) AtLeast(d time.Duration) { b.next = max(b.next, d) }

// Reset starts again from First, after a success.
func (b *Backoff) Reset() { b.next = 0 }

const (
	// PauseMin is the shortest pause that is worth a timer.
	PauseMin = time.Millisecond
	// PauseMax is the longest pause between the steps of work that requests are waiting for. Pauses grow with the duration of the
	// last step, and a longer pause would usually come from a step that only seemed slow because the process had stalled.
	PauseMax = 500 * time.Millisecond
)

// Cooldown returns how long to wait before an expensive operation is repeated, so that it uses a quarter of the time. The result
// is at most PauseMax.
func Cooldown(took time.Duration) time.Duration { return min(3*took, PauseMax) }
