package maintenance

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
)

// The alarm clears when 1/quotaRoom of the quota is free, so that it does not flap.
const quotaRoom = 20

// Deletes may exceed the storage quota by a margin: 1/quotaMargin of the quota, but at least quotaMarginBytes. The copies that
// retention rules make of deleted values may use half of that margin.
const (
	quotaMargin      = 4
	quotaMarginBytes = 16 << 20
)

// quota limits the size of the state. The size is sampled, and writes since then are added to it.
type quota struct {
	bytes int64 // 0: unlimited
	log   *slog.Logger
	used  atomic.Int64
	over  atomic.Bool // the alarm: writes that grow the store are refused

	sampling sync.Mutex
}

// admit reports whether a write of the given size fits into the quota. A write that does not fit raises the alarm, as in etcd. A
// write counts as used space only once it is answered. Otherwise a retry could be refused because of the space that its own first
// attempt takes. Before admit raises the alarm, it measures the state with read, because space may have been reclaimed since the
// last sample.
func (q *quota) admit(bytes int, read func() uint64) bool {
	exceeds := func() bool { return q.bytes > 0 && q.used.Load()+int64(bytes) > q.bytes }
	if exceeds() && !q.over.Load() {
		q.sample(read)
	}
	if exceeds() {
		q.alarm(true)
	}
	return !q.over.Load()
}

// left returns what the quota allows for the fields CopyBytes and SpareBytes of an mvcc.Space.
func (q *quota) left() (copyBytes, spareBytes int64) {
	if q.bytes == 0 || q.bytes > math.MaxInt64/2 {
		return math.MaxInt64, math.MaxInt64
	}
	free, margin := q.bytes-q.used.Load(), max(q.bytes/quotaMargin, quotaMarginBytes)
	return free + margin/2, free + margin
}

// halfUsed reports whether the state has grown by more than half of the quota that was free when its size was earlierBytes.
func (q *quota) halfUsed(earlierBytes int64) bool {
	return q.bytes > 0 && q.used.Load()-earlierBytes > (q.bytes-earlierBytes)/2
}

// wrote counts a write that was answered.
func (q *quota) wrote(bytes int) {
	if bytes > 0 {
		q.used.Add(int64(bytes))
	}
}

// sample reads the state's size. Concurrent writes may count twice until the next sample, but
// are never missed.
func (q *quota) sample(read func() uint64) {
	if q.bytes == 0 {
		return
	}
	q.sampling.Lock()
	defer q.sampling.Unlock()
	before := q.used.Load()
	size := int64(read())
	q.used.Add(size - before)
	limit := q.bytes
	if q.over.Load() {
		limit -= limit / quotaRoom
	}
	q.alarm(size > limit)
}

func (q *quota) alarm(over bool) {
	if q.over.Swap(over) == over {
		return
	}
	if over {
		q.log.Warn("the storage quota is exceeded: writes that grow the store are refused", "quotaBytes", q.bytes)
	} else {
		q.log.Info("the storage quota is no longer exceeded", "quotaBytes", q.bytes)
	}
}
