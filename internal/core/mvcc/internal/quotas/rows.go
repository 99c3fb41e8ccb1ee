package quotas

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// These are the first bytes of the state keys of a quota's two rows.
const (
	prefixLimits   = 'q'
	prefixCounters = 'Q'
)

func kindOf(bucket bool) byte {
	if bucket {
		return 1
	}
	return 0
}

func (q *quota) stateKey(first byte) []byte {
	return append(append(append(make([]byte, 0, len(q.prefix)+2), first), q.prefix...), kindOf(q.bucket))
}

func (q *quota) limitsRow(ts store.TS) store.Mutation {
	key := q.stateKey(prefixLimits)
	return store.Mutation{Key: key, TS: ts, Value: stored.AppendRow(nil, key, nil, uint64(q.limit.bytes), uint64(q.limit.keys), uint64(q.limit.history))}
}

func (q *quota) countersRow(ts store.TS) store.Mutation {
	key := q.stateKey(prefixCounters)
	return store.Mutation{Key: key, TS: ts, Value: stored.AppendRow(nil, key, q.cursor, q.id, uint64(q.bytes), uint64(q.keys), uint64(q.replaced), uint64(q.compacted))}
}

// readLimits returns the quotas of a view without their counters.
func readLimits(view store.View) (all index, err error) {
	var w [3]uint64
	err = stored.ScanRows(view, []byte{prefixLimits}, []byte{prefixLimits + 1}, w[:], nil, func(key []byte) (bool, error) {
		if len(key) < 3 {
			return false, fmt.Errorf("%w: quota key %q", store.ErrCorrupt, key)
		}
		last := len(key) - 1
		all = append(all, &quota{prefix: bytes.Clone(key[1:last]), bucket: key[last] != 0, limit: amounts{int64(w[0]), int64(w[1]), int64(w[2])}})
		return true, nil
	})
	slices.SortFunc(all, compare)
	return all, err
}

// readCounters returns the counters that a view has for a quota's prefix. Their id is 0 if there are none.
func (q *quota) readCounters(view store.View) (counters, error) {
	var w [5]uint64
	var cursor []byte
	_, err := stored.GetRow(view, q.stateKey(prefixCounters), w[:], &cursor)
	return counters{w[0], int64(w[1]), int64(w[2]), int64(w[3]), int64(w[4]), bytes.Clone(cursor)}, err
}
