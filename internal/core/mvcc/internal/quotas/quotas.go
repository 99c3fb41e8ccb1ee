// Package quotas implements quotas as a feature of the state machine (see package feature). libs/api/QUOTAS.md specifies them.
//
// # Usage
//
// A quota has counters, and stores nothing per key. Every change of a live key or of a retained version adjusts the counters.
// Keys that existed before the quota are counted in steps, in key order, behind a cursor. Only changes of keys before the cursor
// adjust the counters, so the counters are a lower bound until the cursor has reached the end.
//
// A quota's usage of history is the difference of two totals: the bytes that were replaced since the quota was created, and the
// same total as of the compacted revision. A compaction reads the second total from the state as of that revision's log entry.
//
// # Rows
//
//	'q' | prefix | bucket 1   the limits, written with the command's TS
//	'Q' | prefix | bucket 1   the counters, written at the end of each entry that changes them
//
// The digest has each row that is written or, with an empty value, deleted:
//
//	'q' | length 4 | state key | length 4 | value
package quotas

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Feature registers quotas as a feature of the state machine.
var Feature = feature.Definition{
	Owns:       func(c *command.Command) bool { return c.GetQuotaSet() != nil || c.GetQuotaStep() != nil },
	Check:      func(c *command.Command) *api.Error { return check(c.GetQuotaSet()) },
	Replayable: func(c *command.Command) bool { return c.GetQuotaSet() != nil },
	Backup:     backup{},
}

// Require returns an error if the cluster version is too low for quotas.
func Require(r *command.Roster) error { return capability.Quotas.Require(r, "a quota") }

func check(r *kvpb.QuotaSetRequest) *api.Error {
	switch limited := max(r.GetMaxBytes(), r.GetMaxKeys(), r.GetMaxHistoryBytes()) > 0; {
	case r == nil:
	case len(r.Prefix) == 0:
		return api.Errorf(api.KindBadKey, "the prefix is empty")
	case len(r.Prefix) > api.MaxKeyBytes:
		return api.Errorf(api.KindBadKey, "the prefix has %d bytes, more than %d", len(r.Prefix), api.MaxKeyBytes)
	case min(r.MaxBytes, r.MaxKeys, r.MaxHistoryBytes) < 0:
		return api.Errorf(api.KindBadRequest, "the limits of a quota must not be negative")
	case limited == r.Remove:
		return api.Errorf(api.KindBadRequest, "give either remove, or at least one of max_bytes, max_keys and max_history_bytes")
	}
	return nil
}

// amounts are limits, usage, or a change of usage.
type amounts struct{ bytes, keys, history int64 }

type quota struct {
	prefix []byte
	bucket bool
	limit  amounts
	counters

	parent *quota // the nearest earlier quota in Applier.all whose prefix covers this quota's prefix
	place  int    // the quota's index in Applier.all
	dirty  bool   // the quota's counters have changed in the current log entry
	demand demand // what the current command adds to the quota's usage; valid only during Admit
}

type counters struct {
	id          uint64 // the TS of the quota's creation
	bytes, keys int64
	replaced    int64  // the bytes that were replaced or deleted since the quota's creation
	compacted   int64  // the value that replaced had at the compacted revision
	cursor      []byte // the keys from this one on are not counted yet; empty once all are counted
}

func (c *counters) counting() bool { return len(c.cursor) > 0 }

func (c *counters) counts(key []byte) bool { return !c.counting() || bytes.Compare(key, c.cursor) < 0 }

func (c *counters) used() amounts { return amounts{c.bytes, c.keys, c.replaced - c.compacted} }

func (q *quota) show() *kvpb.Quota {
	return &kvpb.Quota{
		Prefix: q.prefix, Bucket: q.bucket, MaxBytes: q.limit.bytes, MaxKeys: q.limit.keys, MaxHistoryBytes: q.limit.history,
		Bytes: q.bytes, Keys: q.keys, HistoryBytes: q.used().history, Counting: q.counting(),
	}
}

// index lists quotas, sorted by prefix. For the same prefix, a bucket's quota comes after an administrator's.
type index []*quota

func compare(a, b *quota) int {
	return cmp.Or(bytes.Compare(a.prefix, b.prefix), cmp.Compare(kindOf(a.bucket), kindOf(b.bucket)))
}

// link sets the fields place and parent of each quota, after the list has changed.
func (x index) link() {
	var last *quota
	for i, q := range x {
		q.place, q.parent, last = i, last.nearest(q.prefix), q
	}
}

// nearest returns the first of a quota and its ancestors that covers a key, or nil.
func (q *quota) nearest(key []byte) *quota {
	for q != nil && !bytes.HasPrefix(key, q.prefix) {
		q = q.parent
	}
	return q
}

// covering returns the innermost quota that covers a key, or nil. The other quotas that cover the key are its ancestors.
func (x index) covering(key []byte) *quota {
	after, _ := slices.BinarySearchFunc(x, key, func(q *quota, key []byte) int { return cmp.Or(bytes.Compare(q.prefix, key), -1) })
	if after == 0 {
		return nil
	}
	return x[after-1].nearest(key)
}
