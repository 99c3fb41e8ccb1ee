package mvcc

import (
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/store"
)

// revisionCache keeps the timestamps of revisions that were read recently, for the further pages of
// a list. The timestamp of a published revision never changes.
type revisionCache [64]atomic.Pointer[timedRevision]

type timedRevision struct {
	revision int64
	ts       store.TS
}

// ts is revisionTS for a revision that view has published.
func (c *revisionCache) ts(view store.View, revision int64) (store.TS, error) {
	slot := &c[uint64(revision)%uint64(len(c))]
	if known := slot.Load(); known != nil && known.revision == revision {
		return known.ts, nil
	}
	ts, err := revisionTS(view, revision)
	if err == nil {
		slot.Store(&timedRevision{revision, ts})
	}
	return ts, err
}
