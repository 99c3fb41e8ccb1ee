package node

import (
	"runtime/debug"
	"testing"
)

// The collector may take more memory under load, and not for long after it.
func TestCollectorLooks(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	const live = 64 << 20
	var c collector
	allocated := uint64(0)
	for _, load := range []struct {
		perSecond   uint64
		looks, want int
	}{{live / 10, 1, gcPercent}, {live, 1, 100}, {0, 2, 75}, {live, 50, 100}, {100 * live, 1, gcPercentBusy}, {0, 24, gcPercent}} {
		for range load.looks {
			allocated += uint64(float64(load.perSecond) * lookEvery.Seconds())
			c.look(allocated, live)
		}
		if got := debug.SetGCPercent(load.want); got != load.want {
			t.Fatalf("after %+v: %d%%", load, got)
		}
	}
}

// The collector runs more often than Go's default has it, unless it is told otherwise.
func TestCollector(t *testing.T) {
	before := debug.SetGCPercent(200)
	defer debug.SetGCPercent(before)
	for _, c := range []struct {
		env  string
		want int
	}{{"150", 200}, {"", gcPercent}} {
		t.Setenv("GOGC", c.env)
		if err := Main(t.Context(), []string{"--no-such-flag"}); err == nil {
			t.Fatal("a node runs")
		}
		if got := debug.SetGCPercent(200); got != c.want {
			t.Errorf("GOGC=%q: %d%%, want %d%%", c.env, got, c.want)
		}
	}
}
