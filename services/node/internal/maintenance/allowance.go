package maintenance

import (
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/mvcc"
)

// allowance lets deletes continue on a disk without spare space, but only as fast as they are compacted. It tracks how much the
// state has grown since the spare space ran out. Each compaction restarts that count.
type allowance struct {
	used atomic.Int64

	mu        sync.Mutex
	base      uint64 // the state's smallest size since the count began; 0 while there is spare space
	compacted int64
}

func (a *allowance) sample(exhausted bool, compacted int64, stateBytes func() uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var size uint64
	if exhausted {
		size = stateBytes()
	}
	if a.base == 0 || size < a.base || compacted != a.compacted {
		a.base, a.compacted = size, compacted
	}
	a.used.Store(int64(size - a.base))
}

func (a *allowance) left() int64 { return mvcc.DeleteAllowanceBytes - a.used.Load() }
