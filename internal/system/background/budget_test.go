package background

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// All tests run on the virtual clock of synctest.

// delayed returns a budget, and the delay that it sees.
func delayed(by time.Duration) (*Budget, *atomic.Int64) {
	b, delay := new(Budget), new(atomic.Int64)
	delay.Store(int64(by))
	b.Delay.Store(new(func() time.Duration { return time.Duration(delay.Load()) }))
	return b, delay
}

func TestShareFollowsTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, delay := delayed(0)
		for _, step := range []struct {
			name         string
			after, delay time.Duration
			want         Share
		}{
			{"at the start", 0, 0, 0.5},
			{"a tolerable delay", time.Second, delayMax, 0.5},
			{"writes wait", 0, delayMax + 1, 0.25},
			{"in the same period", period - 1, time.Second, 0.25},
			{"in the next", 1, time.Second, 0.15},
			{"and the next", period, time.Second, 0.10},
			{"they have caught up", period, 0, 0.15},
			{"for longer", 3 * period, 0, 0.30},
			{"they wait long after that", time.Hour, time.Second, 0.25},
			{"and catch up", time.Hour, 0, 0.5},
		} {
			time.Sleep(step.after)
			delay.Store(int64(step.delay))
			if got := b.Share(); math.Abs(float64(got-step.want)) > 1e-9 {
				t.Errorf("%s: the share is %v, want %v", step.name, got, step.want)
			}
		}
	})
}

func TestTasksShareOneBudget(t *testing.T) {
	const run, step = time.Minute, 500 * time.Microsecond
	for _, c := range []struct {
		name         string
		delay        time.Duration
		floors, want []Share
	}{
		{"one task", 0, []Share{Least}, []Share{Half}},
		{"two tasks", 0, []Share{Least, Least}, []Share{Quarter, Quarter}},
		{"four tasks", 0, []Share{Least, Least, Least, Least}, []Share{0.125, 0.125, 0.125, 0.125}},
		{"writes wait", time.Second, []Share{Least}, []Share{Least}},
		{"floors hold while they do", time.Second, []Share{Least, Quarter, Half, Full}, []Share{Least, Quarter, Half, Full}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := delayed(c.delay)
			ctx, cancel := context.WithTimeout(t.Context(), run)
			defer cancel()
			var wg sync.WaitGroup
			for i, floor := range c.floors {
				wg.Go(func() {
					time.Sleep(time.Duration(i) * step * 7 / 3) // not in lockstep
					var worked time.Duration
					for pace := b.Pacer(ctx, floor.Floor); wait.Sleep(ctx, step); pace() {
						worked += step
					}
					if got := float64(worked) / float64(run); math.Abs(got/float64(c.want[i])-1) > 0.15 {
						t.Errorf("%s: task %d has worked for %.3f of the time, want %v", c.name, i, got, c.want[i])
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestPauseAfterALongStep(t *testing.T) {
	const work, change = 10 * time.Second, 30 * time.Second
	for _, c := range []struct {
		name                  string
		floor, then           Share
		delayThen, ends, want time.Duration
	}{
		{"is not capped", Least, Least, time.Second, time.Hour, 19 * work},
		{"is short if somebody waits for the work", Quarter, Quarter, time.Second, time.Hour, wait.PauseMax},
		{"ends when the floor rises", Least, Full, time.Second, time.Hour, change},
		{"ends when writes have caught up", Least, Least, 0, time.Hour, change + 4*period},
		{"ends with its context", Least, Least, time.Second, time.Second, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, delay := delayed(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), c.ends)
			defer cancel()
			ended := time.Now()
			b.Pause(ctx, ended.Add(-work), ended, func() Share {
				if time.Since(ended) < change {
					return c.floor
				}
				delay.Store(int64(c.delayThen))
				return c.then
			})
			if got := time.Since(ended); (got - c.want).Abs() > period {
				t.Errorf("the pause %s: it took %v, want %v", c.name, got, c.want)
			}
		})
	}
}
