package pending

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/prefixsum"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Version is a put or delete of one user key by the current batch. The struct is kept small, because one command can create
// 100,000 of them.
type Version struct {
	Key       []byte
	TS        store.TS
	Deleted   bool
	Expired   bool   // deleted because its lease or time to live expired
	Purged    bool   // deleted by a purge of the NATS KeyValue API
	transient bool   // a put whose key the same command has deleted again
	Forgotten bool   // the cache Hot needs no update, because it has evicted the key or a range tombstone covers the key
	Adds      int8   // the change in the number of live keys: 1, 0 or -1
	Replaced  uint32 // the size of the value that this version replaces
	Ended     int64  // for a deletion, the create revision of the deleted key
	// Rec is the new record, with its whole value even if that is stored in chunks. For a deletion, it has only the metadata.
	Rec *stored.Record
	// Was is the deleted record, if the key was deleted as part of a range, or by the command that had put it. It may lack its
	// value.
	Was *stored.Record
	// older is the key's previous version in the batch. It is from an earlier command, or from the same command if that both puts
	// and deletes the key.
	older *Version
}

// NoRecord is the shared empty record of keys that do not exist. It must not be changed.
var NoRecord = new(stored.Record)

// Overlay holds the writes of a batch that the store does not have yet. It keeps all versions of each key, because a transaction
// may read at a revision that an earlier command of the same batch has created.
type Overlay struct {
	tree  ordered.Tree[*Version] // newest version of each key
	pivot Version
	All   []*Version // in the order in which they were written
	kept  logSize    // the lengths of All and hides before the current command
	ts    store.TS   // the TS of the last write; a read at or after it sees the newest state

	hides    []*hiddenRange     // the ranges that large deletes have hidden, in the order of the deletes
	deferred []*hiddenByCommand // one element for each command that has hidden ranges, in the order of the commands

	// These caches keep range reads from visiting all of the batch's writes:
	empty       keyrange.Set               // the intervals in which scans have found no live key in the newest state
	emptyBefore map[store.TS]*keyrange.Set // the empty intervals of earlier states, by their TS
	versionSums prefixsum.LogSums[*Version]
	hideSums    prefixsum.LogSums[*hiddenRange]

	visits int // how many versions and hidden ranges reads have visited
}

func newOverlay() *Overlay {
	less := func(a, b *Version) bool { return bytes.Compare(a.Key, b.Key) < 0 }
	return &Overlay{tree: ordered.NewTree(less)}
}

// Put makes v the newest version of its key.
func (o *Overlay) Put(v *Version) {
	v.older, _ = o.tree.Load(v) // Load is fast if keys arrive in ascending order
	o.All, o.ts = append(o.All, v), v.TS
	if !v.Deleted {
		o.empty.Remove(v.Key)
	}
}

// emptyAt returns the intervals that are known to have no live key at ts.
func (o *Overlay) emptyAt(ts store.TS) *keyrange.Set {
	if ts >= o.ts {
		return &o.empty
	}
	if o.emptyBefore == nil {
		o.emptyBefore = map[store.TS]*keyrange.Set{}
	}
	if o.emptyBefore[ts] == nil {
		o.emptyBefore[ts] = &keyrange.Set{}
	}
	return o.emptyBefore[ts]
}

// Keep commits the current command's writes, so that a later rollback does not remove them.
func (o *Overlay) Keep() { o.kept = o.size() }

func (o *Overlay) rollback(ts store.TS) {
	for _, v := range slices.Backward(o.All[o.kept.versions:]) {
		if v.older != nil {
			o.tree.Set(v.older)
		} else {
			o.tree.Delete(v)
		}
	}
	if n := len(o.deferred); n > 0 && o.deferred[n-1].ts == ts {
		o.deferred = o.deferred[:n-1]
	}
	o.All, o.hides = o.All[:o.kept.versions], o.hides[:o.kept.hides]
	if o.ts == ts {
		o.empty = keyrange.Set{}
	}
}

// Current returns the versions that the current command has written.
func (o *Overlay) Current() []*Version { return o.All[o.kept.versions:] }

// Costly reports whether further log entries should go into a new batch, because reading this overlay has become expensive. That
// is so if a large delete has hidden a range, or if the overlay has more than limit versions, or reads have made more than limit
// visits.
func (o *Overlay) Costly(limit int) bool {
	return len(o.deferred) > 0 || max(len(o.All), o.visits) > limit
}

// Work returns how many versions and hidden ranges have been visited by reads, including reads that count keys.
func (o *Overlay) Work() int { return o.visits + o.versionSums.Visits + o.hideSums.Visits }

// Own returns the batch's newest version of key at or before ts, even if a large delete has hidden the key since. It returns nil
// if there is none.
func (o *Overlay) Own(key []byte, ts store.TS) *Version {
	o.pivot.Key = key
	v, _ := o.tree.Get(&o.pivot)
	return v.asOf(ts)
}

// Find returns the state of key at ts. A key in a range that a large delete has hidden is returned as deleted. Find returns nil
// if the batch has not changed the key by ts.
func (o *Overlay) Find(key []byte, ts store.TS) *Version {
	v, since := o.Own(key, ts), store.TS(0)
	if v != nil {
		since = v.TS
	}
	if _, hidden := o.hidden(key, since, ts); hidden {
		return deletedVersion
	}
	return v
}

// Newest calls fn with the newest version of each key.
func (o *Overlay) Newest(fn func(*Version)) {
	o.tree.Scan(func(v *Version) bool {
		fn(v)
		return true
	})
}

// between lists, in key order, the newest version at or before ts of each key in [lower, upper). It includes deletions, and
// versions that a large delete has hidden. A nil upper means no bound.
func (o *Overlay) between(lower, upper []byte, ts store.TS) []*Version {
	var found []*Version
	o.pivot.Key = lower
	o.tree.Ascend(&o.pivot, func(v *Version) bool {
		if upper != nil && bytes.Compare(v.Key, upper) >= 0 {
			return false
		}
		if v = v.asOf(ts); v != nil {
			found = append(found, v)
		}
		return true
	})
	return found
}

func (v *Version) asOf(ts store.TS) *Version {
	for v != nil && v.TS > ts {
		v = v.older
	}
	return v
}
