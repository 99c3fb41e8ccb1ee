package wait

import (
	"testing"
	"time"
)

func TestAligned(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ now, period, want time.Duration }{
		{0, Tick, Tick},
		{503 * ms, Tick, 247 * ms},
		{499 * ms, Tick, ms},
		{-10 * ms, Tick, 10 * ms},
		{100 * ms, time.Second, 900 * ms},
		{200 * ms, time.Second, 800 * ms},
		{3 * ms, 100 * ms, 100 * ms},
		{3 * ms, 0, 0},
	} {
		if got := aligned(c.now, c.period); got != c.want {
			t.Errorf("a period of %v at %v: got %v, want %v", c.period, c.now, got, c.want)
		}
	}
}
