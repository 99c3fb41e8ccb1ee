package node

import (
	"os"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"
)

// collector has Go's garbage collector run about once a second under load: a node lets as much
// garbage pile up as it makes in that time, from gcPercent to gcPercentBusy of what it keeps.
// The memory limit of the process holds all the same.
type collector struct {
	allocated uint64 // bytes, at the last look
	// room is for garbage, in bytes. It shrinks slowly, since memory that was given back costs
	// more than collecting when it is needed again.
	room    uint64
	percent int
}

// tuned reports whether the environment says how the collector is to work.
func tuned() bool { return os.Getenv("GOGC") != "" }

// look is called every lookEvery with what heapBytes returns.
func (c *collector) look(allocated, live uint64) {
	perSecond := (allocated - c.allocated) * uint64(time.Second/lookEvery)
	c.allocated = allocated
	c.room = min(max(perSecond, c.room-c.room/16), live*gcPercentBusy/100)
	// In steps, since each change stops the process for a moment.
	if percent := max(gcPercent, int(4*c.room/max(live, 1))*25); percent != c.percent {
		c.percent = percent
		debug.SetGCPercent(percent)
	}
}

// heapBytes is how much the process has allocated so far, and how much of that it keeps.
func heapBytes() (allocated, live uint64) {
	samples := []runtimemetrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
