// Package background divides a node's time between requests and background work. All background tasks share one Budget, which
// shrinks while writes are delayed.
package background

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Share is a fraction of the time. A task's floor is the minimum Share that the task gets, however small the budget is.
type Share float64

// The budget ranges from Least to Half. It never reaches Full, because it shrinks only when writes are delayed, and does not
// notice delayed reads.
const (
	Least   Share = 0.05
	Quarter Share = 0.25
	Half    Share = 0.5
	Full    Share = 1
)

// Floor returns s. Pass this method to Pause or Pacer for a task whose minimum share never changes.
func (s Share) Floor() Share { return s }

const (
	// In each period the budget grows by Least. It is halved, at most once per period, when a write has waited for delayMax.
	period   = 100 * time.Millisecond
	delayMax = 25 * time.Millisecond
	// slice is how long a Pacer lets work run without a pause.
	slice = 2 * time.Millisecond
	// recheck is how often Pause recomputes its sleep, to notice a larger budget or a larger minimum share.
	recheck = 5 * time.Millisecond
)

// Budget is the share of the time for all background work of a node. The zero value is ready for use.
type Budget struct {
	// SpaceShort is set while disk space is so low that writes are refused, or soon will be, unless Badger's compactions free
	// some.
	SpaceShort atomic.Bool
	// Delay, once it is set, returns how long writes currently wait.
	Delay atomic.Pointer[func() time.Duration]

	pausing atomic.Int32 // the number of tasks that are in Pause
	mu      sync.Mutex
	halved  time.Time
	base    Share // the budget just after the last halving
}

// Share updates the budget and returns it. There is no timer for the updates, so a node without background work is not woken.
func (b *Budget) Share() Share {
	b.mu.Lock()
	defer b.mu.Unlock()
	periods := time.Since(b.halved) / period
	share := min(b.base+Least*Share(periods), Half)
	if delay := b.Delay.Load(); periods > 0 && delay != nil && (*delay)() > delayMax {
		share = max(share/2, Least)
		b.base, b.halved = share, time.Now()
	}
	return share
}

// Pause sleeps after a piece of work that ran from began to ended, for long enough that the task stays within its share of the
// time. That share is the budget divided among the pausing tasks, but at least the result of floor. The time since ended counts
// toward the pause. The pause ends early if ctx ends.
//
// A floor of Quarter or more means that somebody waits for the work, and limits the pause to wait.PauseMax. A nil Budget never
// pauses.
func (b *Budget) Pause(ctx context.Context, began, ended time.Time, floor func() Share) {
	if b == nil {
		return
	}
	tasks := b.pausing.Add(1)
	defer b.pausing.Add(-1)
	for {
		tasks = max(tasks, b.pausing.Load())
		least := floor()
		pause := time.Duration(float64(ended.Sub(began)) * float64(1/max(b.Share()/Share(tasks), least)-1))
		if least >= Quarter {
			pause = min(pause, wait.PauseMax)
		}
		if left := pause - time.Since(ended); left < wait.PauseMin || !wait.Sleep(ctx, min(left, recheck)) {
			return
		}
	}
}

// Pacer returns a function for one goroutine to call after each of many small steps. It pauses after each slice of work.
func (b *Budget) Pacer(ctx context.Context, floor func() Share) func() {
	resumed := time.Now()
	return func() {
		if time.Since(resumed) >= slice {
			b.Pause(ctx, resumed, time.Now(), floor)
			resumed = time.Now()
		}
	}
}
