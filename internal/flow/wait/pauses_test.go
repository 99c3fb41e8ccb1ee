package wait

import (
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: 2, Max: 11}
	expect := func(pauses ...time.Duration) {
		t.Helper()
		for _, want := range pauses {
			if got := b.Next(); got != want {
				t.Fatalf("%v, want %v", got, want)
			}
		}
	}
	expect(2, 4, 8, 11, 11)
	b.Reset()
	expect(2)
	b.AtLeast(5)
	expect(5, 10)
	b.AtLeast(time.Hour)
	expect(11)
}

// Work keeps its share of the time, and no stall or jump of the clock stops it for long.
func TestThrottle(t *testing.T) {
	random := rand.New(rand.NewPCG(66, 6))
	for _, throttle := range []Throttle{Unhurried, Awaited} {
		for range 1000 {
			work := time.Duration(random.Int64N(int64(PauseMax) / int64(throttle)))
			if got := throttle.After(work); got != time.Duration(throttle)*work {
				t.Fatalf("%v after %v of work", got, work)
			}
			jump := time.Duration(random.Int64N(math.MaxInt64 - int64(PauseMax)))
			if forward, back := throttle.After(PauseMax+jump), throttle.After(-jump); forward != PauseMax || back != 0 {
				t.Fatalf("%v and %v after jumps of %v", forward, back, jump)
			}
		}
	}
}

func TestPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // with virtual time
		random := rand.New(rand.NewPCG(66, 7))
		var worked, paused time.Duration
		stalls := 0
		pace := Unhurried.Pacer(func(d time.Duration) {
			if d < PauseMin || d > PauseMax {
				t.Fatalf("a pause of %v", d)
			}
			paused += d
			time.Sleep(d)
		})
		for range 10_000 {
			work := time.Duration(random.Int64N(int64(PauseMin / 4)))
			worked += work
			if random.IntN(5000) == 0 {
				work, stalls = time.Hour, stalls+1
			}
			time.Sleep(work)
			pace()
		}
		excess := paused - 3*worked - time.Duration(stalls)*PauseMax
		if stalls == 0 || excess.Abs() > time.Duration(2*stalls+2)*PauseMin {
			t.Errorf("%v of pauses for %v of work and %d stalls", paused, worked, stalls)
		}
	})
}
