package maintenance

import (
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// overdraft tracks how much the state has grown since the disk ran out of spare space, or since
// the last compaction after that. Deletes must go on there, but only as fast as they are compacted.
type overdraft struct {
	used atomic.Int64

	mu        sync.Mutex
	base      uint64 // the smallest size since it began; 0: it has not begun
	compacted int64
}

func (o *overdraft) sample(exhausted bool, compacted int64, stateBytes func() uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var size uint64
	if exhausted {
		size = stateBytes()
	}
	if o.base == 0 || size < o.base || compacted != o.compacted {
		o.base, o.compacted = size, compacted
	}
	o.used.Store(int64(size - o.base))
}

func (o *overdraft) left() int64 { return mvcc.OverdraftBytes - o.used.Load() }
