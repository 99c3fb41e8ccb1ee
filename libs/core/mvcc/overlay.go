package mvcc

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/tidwall/btree"
)

// version is one state of one user key that the batch being applied has made. There are
// 100,000 of them where a command deletes so many keys.
type version struct {
	key       []byte
	ts        store.TS
	deleted   bool
	expired   bool     // deleted because its time had run out
	purged    bool     // deleted by a purge of the NATS KeyValue API
	transient bool     // a put whose key the same command has deleted again
	forgotten bool     // hot has forgotten the key, or gets a range tombstone
	adds      int8     // by how many it changes the number of live keys
	replaced  uint32   // the size of the value before it
	ended     int64    // the create revision of what was deleted
	rec       *record  // with its whole value, even a chunked one; of a deletion, only the metadata
	was       *record  // of a key that a range or a rewrite has deleted: the record before, which may lack its value
	older     *version // made by an earlier command of the batch, or in a rewrite by the same one
}

// noRecord is that of all keys that do not exist. It is never changed.
var noRecord = new(record)

// overlay holds what the commands of a batch have written and the store does
// not have yet, all versions of it: a transaction may read a revision that an
// earlier command of its own batch has made.
type overlay struct {
	tree  *btree.BTreeG[*version] // newest version of each key
	pivot version
	all   []*version // in the order in which they were written
	kept  logSize    // before the current command
	ts    store.TS   // of the last write: from there on, a read sees the newest state

	hides    []*hiddenRange  // in the order in which they were deleted
	deferred []*deferredKeys // in the order of their commands

	// Caches that keep ranges from visiting all of the batch's writes:
	empty       intervals               // where scans have found no live key in the newest state
	emptyBefore map[store.TS]*intervals // likewise in earlier states
	versionSums logSums[*version]
	hideSums    logSums[*hiddenRange]

	visits int // of versions and hidden ranges by reads
}

func newOverlay() *overlay {
	less := func(a, b *version) bool { return bytes.Compare(a.key, b.key) < 0 }
	return &overlay{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// put makes v the newest version of its key.
func (o *overlay) put(v *version) {
	v.older, _ = o.tree.Load(v) // which is quick where keys come in their order
	o.all, o.ts = append(o.all, v), v.ts
	if !v.deleted {
		o.empty.remove(v.key)
	}
}

// emptyAt returns the intervals that are known to have no live key at ts.
func (o *overlay) emptyAt(ts store.TS) *intervals {
	if ts >= o.ts {
		return &o.empty
	}
	if o.emptyBefore == nil {
		o.emptyBefore = map[store.TS]*intervals{}
	}
	if o.emptyBefore[ts] == nil {
		o.emptyBefore[ts] = &intervals{}
	}
	return o.emptyBefore[ts]
}

// keep ends a command whose writes stay, rollback one whose writes go.
func (o *overlay) keep() { o.kept = o.size() }

func (o *overlay) rollback(ts store.TS) {
	for _, v := range slices.Backward(o.all[o.kept.versions:]) {
		if v.older != nil {
			o.tree.Set(v.older)
		} else {
			o.tree.Delete(v)
		}
	}
	if n := len(o.deferred); n > 0 && o.deferred[n-1].ts == ts {
		o.deferred = o.deferred[:n-1]
	}
	if o.all, o.hides = o.all[:o.kept.versions], o.hides[:o.kept.hides]; o.ts == ts {
		o.empty = intervals{}
	}
}

// own is the newest version of key at or before ts, even a hidden one; nil if there is none.
func (o *overlay) own(key []byte, ts store.TS) *version {
	o.pivot.key = key
	v, _ := o.tree.Get(&o.pivot)
	return v.asOf(ts)
}

// find is the state of key at ts, nil if the batch has not changed it by then.
func (o *overlay) find(key []byte, ts store.TS) *version {
	v, since := o.own(key, ts), store.TS(0)
	if v != nil {
		since = v.ts
	}
	if _, hidden := o.hidden(key, since, ts); hidden {
		return deletedVersion
	}
	return v
}

// newest calls fn with the newest version of each key.
func (o *overlay) newest(fn func(*version)) {
	o.tree.Scan(func(v *version) bool {
		fn(v)
		return true
	})
}

// between lists, for each key of [lower, upper), its newest version at or
// before ts, deletions and hidden ones included, in order. A nil upper means no bound.
func (o *overlay) between(lower, upper []byte, ts store.TS) []*version {
	var found []*version
	o.pivot.key = lower
	o.tree.Ascend(&o.pivot, func(v *version) bool {
		if upper != nil && bytes.Compare(v.key, upper) >= 0 {
			return false
		}
		if v = v.asOf(ts); v != nil {
			found = append(found, v)
		}
		return true
	})
	return found
}

func (v *version) asOf(ts store.TS) *version {
	for v != nil && v.ts > ts {
		v = v.older
	}
	return v
}
