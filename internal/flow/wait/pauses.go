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

// Throttle is the ratio of pause to work with which background work leaves the processors and the
// disk to requests.
type Throttle int

const (
	// Unhurried work takes a quarter of the time. Nobody waits for it.
	Unhurried Throttle = 3
	// Awaited work takes half of the time. A client waits for its result, or will see it.
	Awaited Throttle = 1
)

const (
	// PauseMin is the shortest pause that is worth a timer.
	PauseMin = time.Millisecond
	// PauseMax bounds a pause, because requests can come to wait for the work meanwhile. A step that
	// would deserve more has usually included a stall of the process.
	PauseMax = 500 * time.Millisecond
)

// After returns the pause that follows a step of work.
func (t Throttle) After(work time.Duration) time.Duration {
	return min(time.Duration(t)*min(max(work, 0), PauseMax), PauseMax)
}

// Pacer returns a function for work to call after each of many small steps. It calls sleep whenever
// the work since the last pause deserves one of at least PauseMin.
func (t Throttle) Pacer(sleep func(time.Duration)) func() {
	resumed := time.Now()
	return func() {
		pause := t.After(time.Since(resumed))
		if pause >= PauseMin {
			sleep(pause)
			resumed = time.Now()
		}
	}
}
