package stored

import (
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/store"
)

// RevisionCache keeps the timestamps of revisions that were read recently, so that the further pages of a listing need not look
// them up. The timestamp of a published revision never changes.
type RevisionCache [64]atomic.Pointer[timedRevision]

type timedRevision struct {
	revision int64
	ts       store.TS
}

// TS returns RevisionTS, from the cache if possible. The revision must be published.
func (c *RevisionCache) TS(view store.View, revision int64) (store.TS, error) {
	slot := &c[uint64(revision)%uint64(len(c))]
	if known := slot.Load(); known != nil && known.revision == revision {
		return known.ts, nil
	}
	ts, err := RevisionTS(view, revision)
	if err == nil {
		slot.Store(&timedRevision{revision, ts})
	}
	return ts, err
}
