package pending

import (
	"sort"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/store"
)

// This file counts the live keys of a range while a batch is pending, without visiting its keys or the batch's
// writes.
//
// The rank of a key is the number of live keys that are less than it, so [lower, upper) has rank(upper) - rank(lower)
// keys. A rank is the store's count, corrected by two logs that the overlay keeps in the order of time:
//
//   - Overlay.All has the versions. A creation weighs +1, a deletion -1, and an update 0.
//   - Overlay.hides has the hidden ranges. A large delete hides its range instead of adding a version for each key
//     (see overlayhide.go). A range with n keys weighs -n at its lower bound.
//
// The correction is the sum of the weights at lesser keys. That is wrong for a key inside a hidden range, because
// only some of that range's keys were less than it. But right after the delete, the range is empty, so all keys in it
// have the rank of its lower bound. Hide saves that rank. The rank of a key in the range then starts from the saved
// one, and adds only the weights that were logged later.
//
// For example, the store has the keys a, c, e and g. Three commands put b, hide [c, f) with its 2 keys, and put d.
// Here stored(k) is the number of keys in the store that are less than k:
//
//	rank(c) = stored(c) + 1           saved by Hide; +1 is for b
//	rank(e) = stored(c) + 1 + 1       e is hidden, so it starts from the saved rank; +1 is for d
//	rank(h) = stored(h) + 1 - 2 + 1   h is not hidden; the weights are those of b, [c, f) and d
//
// So [e, h) has stored(h) - stored(c) - 2 keys. The store has 3 keys in [c, h), which gives 1: the key g.

// rank is the number of live keys that are less than some key. Its value is the number of keys in the store that are less than
// anchor, plus offset. The store's number is never computed alone: Count asks the store for the number of keys between two
// anchors.
type rank struct {
	// anchor is the key up to which the store's keys are counted. It is the ranked key itself or, if a large delete has hidden
	// that key, the anchor of the deleted range's lower bound. Invariant: a greater key never has a lesser anchor.
	anchor string
	// offset is the correction for the batch's changes. It can be negative.
	offset int64
}

// logSize identifies a moment in the batch by the lengths that Overlay.All and Overlay.hides had then.
type logSize struct {
	versions int // the length of Overlay.All
	hides    int // the length of Overlay.hides
}

// size returns the present lengths of o.All and o.hides.
func (o *Overlay) size() logSize { return logSize{len(o.All), len(o.hides)} }

// Count returns the number of live keys in a request's range as of the source's TS. A range without an end gets an
// upper bound that is greater than every key.
func (s *Source) Count(key, end []byte) (int64, error) {
	if s.Overlay == nil {
		return s.Reader.Count(key, end)
	}
	keys := keyrange.Of(key, end)
	if keys.Lower >= keys.Upper {
		return 0, nil
	}
	lower := s.Overlay.rank(keys.Lower, s.TS)
	upper := s.Overlay.rank(keys.Upper, s.TS)
	correction := upper.offset - lower.offset
	// The store's keys are counted in [lower.anchor, upper.anchor). Skip the store if that range is empty. A range that ends at
	// "\x00" is empty too, and must not be passed to the store, because a request's end of "\x00" means that there is no end.
	if upper.anchor <= max(lower.anchor, "\x00") {
		return correction, nil
	}
	inStore, err := s.Reader.Count(keyrange.Interval{Lower: lower.anchor, Upper: upper.anchor}.Request())
	return inStore + correction, err
}

// CountRest is like Count, for the keys of a range that follow a returned page. The count is cached only for a published
// revision, and not inside a batch.
func (s *Source) CountRest(key, end []byte) (int64, error) {
	if s.Overlay == nil {
		return s.Reader.CountRest(key, end)
	}
	return s.Count(key, end)
}

// rank returns the number of live keys that are less than key, as of ts.
//
// If large deletes have hidden ranges that contain the key, the sum of the batch's changes starts after the last of those
// deletes. Every later hidden range then lies wholly below or wholly above the key, so its keys count in full or not at all.
func (o *Overlay) rank(key string, ts store.TS) rank {
	keyBytes := []byte(key)
	result, from := rank{anchor: key}, logSize{}
	// Passing 0 as the key's write time finds any delete that covers the key, even if the key was put again afterwards.
	part, hidden := o.hidden(keyBytes, 0, ts)
	if hidden { // part.deletion is the last delete that covers the key
		result, from = part.deletion.rank, part.deletion.after
	}
	// o.All and o.hides are sorted by timestamp, so a read at ts sees a prefix of each.
	versions := sort.Search(len(o.All), func(i int) bool { return o.All[i].TS > ts })
	hides := sort.Search(len(o.hides), func(i int) bool { return o.hides[i].ts > ts })
	// Before adds up the changes in the number of lesser keys, beginning at the index in from. o.kept does not affect the sum. It
	// only says which elements a rollback can remove, so that their sums are not cached together with those of older elements.
	result.offset += o.versionSums.Before(keyBytes, o.All[:versions], from.versions, o.kept.versions)
	result.offset += o.hideSums.Before(keyBytes, o.hides[:hides], from.hides, o.kept.hides)
	return result
}

// Weight returns the version's key, and by how much the version changes the number of live keys.
func (v *Version) Weight() (key []byte, n int64) { return v.Key, int64(v.Adds) }

// Weight returns the range's lower bound, and by how much its delete changes the number of live keys.
func (h *hiddenRange) Weight() (key []byte, n int64) { return h.lower, -h.keys }
