package maintenance

import (
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// estimateWait is how long a status request waits for a new estimate. A node with a slow disk must still answer promptly.
	estimateWait = 100 * time.Millisecond
	// estimateAge is how long an estimate is used while nothing is compacted or freed.
	estimateAge = 10 * time.Second
)

// estimator caches how much a defragmentation would free.
type estimator struct {
	running atomic.Bool
	last    atomic.Pointer[estimate]
}

type estimate struct {
	at                time.Time
	floor             store.TS
	stateBytes, bytes uint64
}

// Reclaimable estimates how much of the state's present size a defragmentation would free.
func (t *Tasks) Reclaimable(stateBytes uint64) uint64 {
	r := t.reclaimer
	e, floor := &r.estimator, r.raft.State().DiscardTS
	if done, _ := r.store.Reclaimed(); done >= floor {
		return 0
	}
	last := e.last.Load()
	stale := last == nil || last.floor != floor || stateBytes < last.stateBytes || time.Since(last.at) > estimateAge
	if stale && e.running.CompareAndSwap(false, true) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer e.running.Store(false)
			bytes, err := r.store.Reclaimable(floor)
			cluster.FailOnStorageError(err, r.Fail)
			e.last.Store(&estimate{time.Now(), floor, stateBytes, bytes})
		}()
		select {
		case <-done:
		case <-time.After(estimateWait):
		}
	}
	if last = e.last.Load(); last == nil {
		return 0
	}
	return min(last.bytes, stateBytes)
}
