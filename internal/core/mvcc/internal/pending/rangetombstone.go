package pending

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// RangeTombstone records that a revision has deleted all keys of a range. It invalidates the older records of those
// keys in Hot, the cache of recent writes. Removing 100,000 keys from the cache one by one would make their delete
// take a quarter longer.
//
// For example, after revision 9 has deleted [a, c), a cached record of b with mod revision 7 means that b does not
// exist. A record of b with mod revision 10 is valid.
type RangeTombstone struct {
	Key, End []byte // the range, as in a request
	Revision int64  // the revision of the delete
}

// tombstonesMax bounds the number of range tombstones, because every lookup in the cache checks them all.
const tombstonesMax = 16

// deletedSince reports whether a range tombstone covers a key's record with this mod revision.
func (h *Hot) deletedSince(key []byte, mod int64) bool {
	for i := range h.tombstones {
		if t := &h.tombstones[i]; mod < t.Revision && keyspace.Contains(t.Key, t.End, key) {
			return true
		}
	}
	return false
}

// AddTombstones adds range tombstones, which must be ordered from the oldest to the newest. If the cache would have too many
// tombstones, it drops them all, and evicts all records that are older than the newest tombstone.
func (h *Hot) AddTombstones(added []RangeTombstone) {
	h.tombstones = append(h.tombstones, added...)
	if len(h.tombstones) <= tombstonesMax {
		return
	}
	last := h.tombstones[len(h.tombstones)-1].Revision
	for i := range h.places {
		if p := &h.places[i]; p.id != (hotID{}) && p.mod < last {
			*p = hotPlace{id: hotNobody}
		}
	}
	h.tombstones = nil
}
