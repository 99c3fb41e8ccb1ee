package gctune

import (
	"runtime/debug"
	"testing"

	"github.com/kvorum/kvorum/internal/flow/wait"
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
			allocated += uint64(float64(load.perSecond) * wait.Tick.Seconds())
			c.look(allocated, live)
		}
		if got := debug.SetGCPercent(load.want); got != load.want {
			t.Fatalf("after %+v: %d%%", load, got)
		}
	}
}
