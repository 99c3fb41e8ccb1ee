package wait

import (
	"math"
	"math/rand/v2"
	"testing"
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
			work := time.Duration(random.Int64N(int64(Tick)))
			if got := throttle.After(work); got != time.Duration(throttle)*work {
				t.Fatalf("%v after %v of work", got, work)
			}
			jump := time.Duration(random.Int64N(math.MaxInt64 - int64(throttleMax)))
			if forward, back := throttle.After(throttleMax+jump), throttle.After(-jump); forward != throttleMax || back != 0 {
				t.Fatalf("%v and %v after jumps of %v", forward, back, jump)
			}
		}
	}
}
