package svc

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// A service keeps little data in memory, and allocates quickly under load. With Go's default, it would collect garbage several
// times a second, and each collection delays the requests in progress. So the headroom, which is the amount by which the heap may
// grow until the next collection, is adapted to the allocation rate. The memory limit of the process still applies.
const (
	// gcInterval is the target time between two garbage collections.
	gcInterval = 10 * time.Second
	// gcPercentIdle is the lowest value of GOGC: the minimum growth of the heap between collections, in percent of the live heap.
	gcPercentIdle = 30
	// gcSmallHeapBytes is the most that a small heap may grow between two collections. About that much of a node's live heap
	// consists of buffers without pointers, which add nothing to the cost of a collection.
	gcSmallHeapBytes = 32 << 20
	// Large values fill that headroom with a few dozen requests, while a collection costs as much as ever. So the headroom
	// may reach gcLargeObjectsBytes while the mean size of new objects exceeds gcLargeObjectBytes.
	gcLargeObjectBytes  = 2 << 10
	gcLargeObjectsBytes = 128 << 20
)

// gcHeadroomMax returns the most that a heap with the given live size may grow between two collections. The result rises with the
// cost of a collection, until the heap may double, as with Go's default.
func gcHeadroomMax(live uint64) uint64 {
	costly := live - min(live, gcSmallHeapBytes)
	return max(gcSmallHeapBytes, min(2*costly, live))
}

// tuneGC adjusts GOGC until ctx ends.
func tuneGC(ctx context.Context) {
	allocated, objects, live := readHeap()
	tuner := gcTuner{allocated: allocated, objects: objects}
	debug.SetGCPercent(tuner.sample(allocated, live))
	for range wait.Every(ctx, wait.Tick) {
		before := tuner.percent
		allocated, objects, live = readHeap()
		tuner.observeObjects(allocated, objects)
		if tuner.sample(allocated, live) != before {
			debug.SetGCPercent(tuner.percent)
		}
	}
}

// gcTuner computes GOGC from samples of the heap, one every wait.Tick.
type gcTuner struct {
	allocated uint64 // the bytes allocated since the start, as of the last sample
	// headroom is how much the heap may grow until the next collection. It shrinks slowly, to half in about 20 s, because getting
	// released memory back from the system costs more than collecting.
	headroom uint64
	percent  int
	// live and liveBefore are the sizes of the live heap after the last two collections. The smaller one bounds the headroom,
	// because a single collection can count short-lived buffers as live, such as those of a flush.
	live, liveBefore uint64

	objects uint64 // allocated since the start, at the last sample
	// recentBytes and recentObjects are moving sums over about eight samples.
	recentBytes, recentObjects uint64
}

// observeObjects updates the moving sums. Call it before sample.
func (t *gcTuner) observeObjects(allocated, objects uint64) {
	t.recentBytes += allocated - t.allocated - t.recentBytes/8
	t.recentObjects += objects - t.objects - t.recentObjects/8
	t.objects = objects
}

// sample takes a measurement of the heap, and returns the value for GOGC. It ignores small changes, because setting GOGC stops
// the world.
func (t *gcTuner) sample(allocated, live uint64) int {
	wanted := (allocated - t.allocated) * uint64(gcInterval/wait.Tick)
	t.allocated = allocated
	if live != t.live {
		t.live, t.liveBefore = live, t.live
	}
	headroomMax := gcHeadroomMax(min(live, t.liveBefore))
	if t.recentBytes > t.recentObjects*gcLargeObjectBytes {
		headroomMax = max(headroomMax, min(gcLargeObjectsBytes, uint64(resources.SurplusMemoryBytes()))) // no surplus if memory is scarce
	}
	t.headroom = min(max(wanted, t.headroom-t.headroom/128), headroomMax)
	percent := max(gcPercentIdle, int(100*t.headroom/max(live, minHeapBytes)))
	if percent == gcPercentIdle || 4*percent > 5*t.percent || 5*percent < 4*t.percent {
		t.percent = percent
	}
	return t.percent
}

// minHeapBytes is the least size of the heap to which Go applies GOGC.
const minHeapBytes = 4 << 20

// readHeap returns the bytes and the objects allocated since the start, and the bytes to which Go applies GOGC: the live
// heap, stacks and global variables.
func readHeap() (allocated, objects, live uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs:objects"},
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(samples)
	live = samples[2].Value.Uint64() + samples[3].Value.Uint64() + samples[4].Value.Uint64()
	return samples[0].Value.Uint64(), samples[1].Value.Uint64(), live
}
