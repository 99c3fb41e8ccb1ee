package mvcc

// rangeTombstone says that a revision deleted all keys of a range, and so invalidates their older records in
// the cache of recent writes. Removing 100,000 keys from it one by one would add a quarter to their deletion.
type rangeTombstone struct {
	key, end []byte
	revision int64
}

// tombstonesMax bounds the range tombstones, which every lookup in the cache checks.
const tombstonesMax = 16

// deletedSince reports whether a range tombstone covers a key's record with this mod revision.
func (h *hot) deletedSince(key []byte, mod int64) bool {
	for i := range h.tombstones {
		if t := &h.tombstones[i]; mod < t.revision && contains(t.key, t.end, key) {
			return true
		}
	}
	return false
}

// addTombstones adds range tombstones, the newest last. If they become too many, it evicts all records
// older than the newest one instead.
func (h *hot) addTombstones(added []rangeTombstone) {
	h.tombstones = append(h.tombstones, added...)
	if len(h.tombstones) <= tombstonesMax {
		return
	}
	last := h.tombstones[len(h.tombstones)-1].revision
	for i := range h.places {
		if p := &h.places[i]; p.id != (hotID{}) && p.mod < last {
			*p = hotPlace{id: hotNobody}
		}
	}
	h.tombstones = nil
}
