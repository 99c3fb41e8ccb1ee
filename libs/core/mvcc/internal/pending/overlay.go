package pending

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/prefixsum"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Version is one state of one user key that the batch being applied has made. There are
// 100,000 of them where a command deletes so many keys.
type Version struct {
	Key       []byte
	TS        store.TS
	Deleted   bool
	Expired   bool           // deleted because its time had run out
	Purged    bool           // deleted by a purge of the NATS KeyValue API
	transient bool           // a put whose key the same command has deleted again
	Forgotten bool           // hot has forgotten the key, or gets a range tombstone
	Adds      int8           // by how many it changes the number of live keys
	Replaced  uint32         // the size of the value before it
	Ended     int64          // the create revision of what was deleted
	Rec       *stored.Record // with its whole value, even a chunked one; of a deletion, only the metadata
	Was       *stored.Record // of a key that a range or a rewrite has deleted: the record before, which may lack its value
	older     *Version       // made by an earlier command of the batch, or in a rewrite by the same one
}

// NoRecord is that of all keys that do not exist. It is never changed.
var NoRecord = new(stored.Record)

// Overlay holds what the commands of a batch have written and the store does
// not have yet, all versions of it: a transaction may read a revision that an
// earlier command of its own batch has made.
type Overlay struct {
	tree  ordered.Tree[*Version] // newest version of each key
	pivot Version
	All   []*Version // in the order in which they were written
	kept  logSize    // before the current command
	ts    store.TS   // of the last write: from there on, a read sees the newest state

	hides    []*hiddenRange     // in the order in which they were deleted
	deferred []*hiddenByCommand // in the order of their commands

	// Caches that keep ranges from visiting all of the batch's writes:
	empty       keyrange.Set               // where scans have found no live key in the newest state
	emptyBefore map[store.TS]*keyrange.Set // likewise in earlier states
	versionSums prefixsum.LogSums[*Version]
	hideSums    prefixsum.LogSums[*hiddenRange]

	visits int // of versions and hidden ranges by reads
}

func newOverlay() *Overlay {
	less := func(a, b *Version) bool { return bytes.Compare(a.Key, b.Key) < 0 }
	return &Overlay{tree: ordered.NewTree(less)}
}

// Put makes v the newest version of its key.
func (o *Overlay) Put(v *Version) {
	v.older, _ = o.tree.Load(v) // which is quick where keys come in their order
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

// Keep ends a command whose writes stay, rollback one whose writes go.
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

// Costly reports whether further commands had better begin a new batch: the overlay hides ranges, or its
// versions or the visits of them exceed a limit.
func (o *Overlay) Costly(limit int) bool {
	return len(o.deferred) > 0 || max(len(o.All), o.visits) > limit
}

// Work returns how many versions and hidden ranges reads have visited, those of counts included.
func (o *Overlay) Work() int { return o.visits + o.versionSums.Visits + o.hideSums.Visits }

// Own is the newest version of key at or before ts, even a hidden one; nil if there is none.
func (o *Overlay) Own(key []byte, ts store.TS) *Version {
	o.pivot.Key = key
	v, _ := o.tree.Get(&o.pivot)
	return v.asOf(ts)
}

// Find is the state of key at ts, nil if the batch has not changed it by then.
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

// between lists, for each key of [lower, upper), its newest version at or
// before ts, deletions and hidden ones included, in order. A nil upper means no bound.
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
