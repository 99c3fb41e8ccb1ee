package maintenance

import (
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// allowance tracks how much the state has grown since the disk ran out of spare space, or since
// the last compaction after that. Deletes must go on there, but only as fast as they are compacted.
type allowance struct {
	used atomic.Int64

	mu        sync.Mutex
	base      uint64 // the smallest size since it began; 0: it has not begun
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
