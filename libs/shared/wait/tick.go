package wait

import (
	"context"
	"iter"
	"time"
)

// Tick is the period of routine checks. Waking a process costs far more than a check, so all checks
// whose period is a multiple of Tick run at the same moments.
const Tick = 250 * time.Millisecond

// epoch is the time of the first tick. It is a round time, so that ticks are the same in every test with a virtual clock.
var epoch = func() time.Time {
	now := time.Now()
	return now.Add(-time.Duration(now.Nanosecond()) % Tick) // unlike Truncate, Add keeps the monotonic clock
}()

// Aligned returns the pause before the next routine check. If period is a multiple of Tick, Aligned shortens it by less than a
// Tick, so that the pause ends at the same moment as those of other checks. Other periods are returned unchanged. Do not use
// Aligned for a pause that must have a minimum length.
func Aligned(period time.Duration) time.Duration { return aligned(time.Since(epoch), period) }

func aligned(now, period time.Duration) time.Duration {
	if period <= 0 || period%Tick != 0 {
		return period
	}
	return period - (now%Tick+Tick)%Tick // a virtual clock can be before epoch
}

// Idle is like Sleep, but for the pause between two routine checks: see Aligned.
func Idle(ctx context.Context, period time.Duration) bool { return Sleep(ctx, Aligned(period)) }

// Every yields once per period until ctx ends. The periods are Aligned.
func Every(ctx context.Context, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		timer := time.NewTimer(Aligned(period))
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-timer.C:
				timer.Reset(Aligned(period))
				if !yield(now) {
					return
				}
			}
		}
	}
}
