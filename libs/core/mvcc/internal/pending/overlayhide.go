package pending

import (
	"sort"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/libs/core/store"
)

// hiddenRange is a range that a command has deleted without a version for each key.
type hiddenRange struct {
	lower []byte
	ts    store.TS
	keys  int64
	rank  rank    // of lower, and right after the delete of all keys in the range
	after logSize // right after the delete
}

// deferredKeys are the hidden ranges of one command.
type deferredKeys struct {
	keyrange.Set
	ts store.TS
	// newest has the last range that covers each key, also of earlier commands, by lower bound.
	newest *btree.Map[string, hiddenPart]
}

// hiddenPart is a part of a hidden range that no later one covers.
type hiddenPart struct {
	keyrange.Interval
	of *hiddenRange
}

// deletedVersion stands for any key among deferredKeys. It is never changed.
var deletedVersion = &Version{Deleted: true, Rec: NoRecord}

// Hide deletes an interval with so many keys, and returns the parts that the command had not yet hidden.
func (o *Overlay) Hide(i keyrange.Interval, keys int, ts store.TS) []keyrange.Interval {
	h := &hiddenRange{lower: []byte(i.Lower), ts: ts, keys: int64(keys), rank: o.rank(i.Lower, ts)}
	o.hides, o.ts = append(o.hides, h), ts
	h.after = o.size()
	if n := len(o.deferred); n == 0 {
		o.deferred = append(o.deferred, &deferredKeys{ts: ts, newest: new(btree.Map[string, hiddenPart])})
	} else if last := o.deferred[n-1]; last.ts != ts {
		o.deferred = append(o.deferred, &deferredKeys{ts: ts, newest: last.newest.Copy()})
	}
	d := o.deferred[len(o.deferred)-1]
	_, added := d.Split(i)
	d.Add(i)
	d.cover(hiddenPart{i, h})
	return added
}

// cover adds a part, and removes what it overlaps from the others.
func (d *deferredKeys) cover(p hiddenPart) {
	if old := d.partFrom(p.Upper); old.Upper > p.Upper {
		d.newest.Set(p.Upper, hiddenPart{keyrange.Interval{Lower: p.Upper, Upper: old.Upper}, old.of})
	}
	for {
		var old hiddenPart
		d.newest.Descend(p.Upper, func(lower string, part hiddenPart) bool {
			old = part
			return lower == p.Upper
		})
		if old.Upper <= p.Lower || old.Lower == p.Upper {
			break
		}
		d.newest.Delete(old.Lower)
		if old.Lower < p.Lower {
			d.newest.Set(old.Lower, hiddenPart{keyrange.Interval{Lower: old.Lower, Upper: p.Lower}, old.of})
		}
	}
	d.newest.Set(p.Lower, p)
}

// partFrom returns the last part that begins at or before a key, or the zero part.
func (d *deferredKeys) partFrom(key string) (found hiddenPart) {
	d.newest.Descend(key, func(_ string, p hiddenPart) bool {
		found = p
		return false
	})
	return found
}

// hidden returns the part in which a key, as it was written at since, has been deleted by ts.
func (o *Overlay) hidden(key []byte, since, ts store.TS) (hiddenPart, bool) {
	n := sort.Search(len(o.deferred), func(i int) bool { return o.deferred[i].ts > ts })
	if n == 0 {
		return hiddenPart{}, false
	}
	o.visits++
	p := o.deferred[n-1].partFrom(string(key))
	return p, p.Contains(key) && since < p.of.ts
}
