package raftnode

import (
	"sync/atomic"
	"time"
)

const (
	// When a log write takes longer than sampleAfter, the state of its thread is sampled every sampleEvery, to see whether it
	// waits for the disk or for the CPU.
	sampleAfter = int64(200 * time.Millisecond)
	sampleEvery = int64(20 * time.Millisecond)
	// starvedMax is how much of a write's duration may be attributed to CPU starvation.
	starvedMax = int64(4 * time.Second)
)

// logWrite tracks the log write in progress, to detect a stalled disk. Only the time that the write spends blocked in the kernel
// counts. Writes are also slow when the process gets no CPU time, but a change of leader would not help then.
type logWrite struct {
	began  atomic.Int64 // 0 while no write is in progress
	thread atomic.Int64

	// Owned by the consensus goroutine, which calls Load.
	clock                func() int64
	of, sampled, starved int64
}

func (w *logWrite) begin(now int64) {
	w.thread.Store(thisThread())
	w.began.Store(now)
}

func (w *logWrite) end() { w.began.Store(0) }

// Load returns when the current write began, moved forward by the time that it has waited for the CPU. It returns 0 if no write
// is in progress.
func (w *logWrite) Load() int64 {
	began, now := w.began.Load(), w.clock()
	if began != w.of {
		w.of, w.sampled, w.starved = began, began, 0
	}
	if began == 0 {
		return 0
	}
	if now-began >= sampleAfter && now-w.sampled >= sampleEvery {
		if !waitsInKernel(w.thread.Load()) {
			w.starved = min(w.starved+now-w.sampled, starvedMax)
		}
		w.sampled = now
	}
	return began + w.starved
}
