package livekeys

import (
	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/core/store"
)

// delta is how the live keys of a range differ between a scan's timestamp and a later one.
type delta struct {
	bounds
	through store.TS                // the later timestamp
	keys    btree.Map[string, bool] // true: live only at through; false: live only for the scan
}

// extend advances d.through to ts. changes must be all changes between the two timestamps.
func (d *delta) extend(changes []Change, ts store.TS) {
	d.through = ts
	for _, c := range changes {
		if !d.contains(c.Key) {
			continue
		}
		if created, ok := d.keys.Get(c.Key); ok && created != c.Created {
			d.keys.Delete(c.Key) // the two changes cancel out
		} else {
			d.keys.Set(c.Key, c.Created)
		}
	}
}

// undo translates the live keys of b from through to the scan's timestamp.
func (d *delta) undo(b bounds, keys []string) []string { return d.patch(b, keys, false) }

// redo is the inverse of undo.
func (d *delta) redo(b bounds, keys []string) []string { return d.patch(b, keys, true) }

// patch adds the differing keys whose value equals add, and removes the others.
func (d *delta) patch(b bounds, keys []string, add bool) []string {
	if d.keys.Len() == 0 {
		return keys
	}
	out := make([]string, 0, len(keys))
	d.keys.Ascend(b.lower, func(key string, created bool) bool {
		if key >= b.upper {
			return false
		}
		for ; len(keys) > 0 && keys[0] <= key; keys = keys[1:] {
			if keys[0] != key {
				out = append(out, keys[0])
			}
		}
		if created == add {
			out = append(out, key)
		}
		return true
	})
	return append(out, keys...)
}
