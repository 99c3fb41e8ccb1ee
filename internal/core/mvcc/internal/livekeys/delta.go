package livekeys

import (
	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/core/store"
)

// delta is how the live keys of a range differ between a scan's timestamp and a later one.
type delta struct {
	bounds
	through store.TS                // the later timestamp
	keys    btree.Map[string, bool] // the keys that differ; true if a key is live only at the later timestamp, false if only at the scan's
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

// undo takes the keys in b that are live at d.through, and returns those that are live at the scan's timestamp.
func (d *delta) undo(b bounds, keys []string) []string { return d.patch(b, keys, false) }

// redo is the inverse of undo.
func (d *delta) redo(b bounds, keys []string) []string { return d.patch(b, keys, true) }

// patch returns a sorted list of keys with the differences in b applied. It adds each key whose value in d.keys equals add, and
// removes the other keys of d.keys.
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
