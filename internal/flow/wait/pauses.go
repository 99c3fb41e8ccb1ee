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

// Sleep makes the next pause, and reports whether it passed before ctx ended.
func (b *Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// AtLeast has the next pause be no shorter than d, within Max.
func (b *Backoff) AtLeast(d time.Duration) { b.next = max(b.next, d) }

// Reset starts again from First, after a success.
func (b *Backoff) Reset() { b.next = 0 }

const (
	// PauseMin is the shortest pause that is worth a timer.
	PauseMin = time.Millisecond
	// PauseMax bounds a pause in work that requests wait for. A step that would deserve more has
	// usually included a stall of the process.
	PauseMax = 500 * time.Millisecond
)

// Cooldown is how long to wait before an expensive operation is repeated, so that it takes a quarter of the time.
func Cooldown(took time.Duration) time.Duration { return min(3*took, PauseMax) }
