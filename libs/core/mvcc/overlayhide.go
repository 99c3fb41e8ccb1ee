package mvcc

import (
	"sort"

	"github.com/tidwall/btree"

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
	intervals
	ts store.TS
	// newest has the last range that covers each key, also of earlier commands, by lower bound.
	newest *btree.Map[string, hiddenPart]
}

// hiddenPart is a part of a hidden range that no later one covers.
type hiddenPart struct {
	interval
	of *hiddenRange
}

// deletedVersion stands for any key among deferredKeys. It is never changed.
var deletedVersion = &version{deleted: true, rec: noRecord}

// hide deletes an interval with so many keys, and returns the parts that the command had not yet hidden.
func (o *overlay) hide(i interval, keys int, ts store.TS) []interval {
	h := &hiddenRange{lower: []byte(i.lower), ts: ts, keys: int64(keys), rank: o.rank(i.lower, ts)}
	o.hides, o.ts = append(o.hides, h), ts
	h.after = o.size()
	if n := len(o.deferred); n == 0 {
		o.deferred = append(o.deferred, &deferredKeys{ts: ts, newest: new(btree.Map[string, hiddenPart])})
	} else if last := o.deferred[n-1]; last.ts != ts {
		o.deferred = append(o.deferred, &deferredKeys{ts: ts, newest: last.newest.Copy()})
	}
	d := o.deferred[len(o.deferred)-1]
	_, added := d.split(i)
	d.add(i)
	d.cover(hiddenPart{i, h})
	return added
}

// cover adds a part, and removes what it overlaps from the others.
func (d *deferredKeys) cover(p hiddenPart) {
	if old := d.partFrom(p.upper); old.upper > p.upper {
		d.newest.Set(p.upper, hiddenPart{interval{p.upper, old.upper}, old.of})
	}
	for {
		var old hiddenPart
		d.newest.Descend(p.upper, func(lower string, part hiddenPart) bool {
			old = part
			return lower == p.upper
		})
		if old.upper <= p.lower || old.lower == p.upper {
			break
		}
		d.newest.Delete(old.lower)
		if old.lower < p.lower {
			d.newest.Set(old.lower, hiddenPart{interval{old.lower, p.lower}, old.of})
		}
	}
	d.newest.Set(p.lower, p)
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
func (o *overlay) hidden(key []byte, since, ts store.TS) (hiddenPart, bool) {
	n := sort.Search(len(o.deferred), func(i int) bool { return o.deferred[i].ts > ts })
	if n == 0 {
		return hiddenPart{}, false
	}
	o.visits++
	p := o.deferred[n-1].partFrom(string(key))
	return p, p.contains(key) && since < p.of.ts
}
