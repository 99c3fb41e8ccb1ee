package gctune

import (
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// collector makes the garbage collector run about once a second under load. It sets GOGC so
// that the headroom is one second of allocations, between gcPercent and gcPercentBusy of the
// live heap. The memory limit of the process still applies.
type collector struct {
	allocated uint64 // bytes, at the last sample
	// headroom shrinks slowly, because getting released memory back costs more than collecting.
	headroom uint64
	percent  int
}

// look takes a sample from heapBytes every wait.Tick.
func (c *collector) look(allocated, live uint64) {
	perSecond := (allocated - c.allocated) * uint64(time.Second/wait.Tick)
	c.allocated = allocated
	c.headroom = min(max(perSecond, c.headroom-c.headroom/16), live*gcPercentBusy/100)
	// In steps of 25, because every change stops the world.
	if percent := max(gcPercent, int(4*c.headroom/max(live, 1))*25); percent != c.percent {
		c.percent = percent
		debug.SetGCPercent(percent)
	}
}

// heapBytes returns the bytes allocated since the start, and the size of the live heap.
func heapBytes() (allocated, live uint64) {
	samples := []runtimemetrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
