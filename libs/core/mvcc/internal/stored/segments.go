package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Segment is a run of consecutive live keys, from its first key on up to the
// next segment's. The first segment begins with the empty key, so that every key
// is of one. Their rows let a range be counted without a look at all of its keys.
//
// An entry writes a segment that it puts new keys into or deletes keys of once,
// however many commands do: with the TS of the first of them, and with what the
// later ones changed, so that any revision inside the entry has its count too. At
// its end a segment that has grown too large is split and one that has become
// small joins a neighbour; that has the TS of the end of the entry. Where the
// segments end depends on limits.segmentKeys, which may differ between nodes; no
// answer depends on it.
//
// A damaged row fails its checksum. One that is whole and wrong is found when
// its segment is split, which meets its keys, or when it has fewer than none.
//
// In memory there are the newest ones of all. A published segment does not change:
// an entry works on a copy.
type Segment struct {
	First string
	Keys  int64
	Entry *SegmentEntry // what the entry being applied does to it; nil for nothing
}

// SegmentEntry is the part that one segment has in one entry.
type SegmentEntry struct {
	Steps  []SegmentStep // in the order of their commands
	Keys   int64         // after the last step
	Shaped bool          // keys or bounds are others at the end of the entry
	Gone   bool          // joined to the segment before it
}

// SegmentStep is by how many keys a command changed a segment.
type SegmentStep struct {
	Command uint64 // its number in the entry
	Change  int64
}

// AppendSteps encodes all steps but the first, each as the number of its
// command (uvarint) and its change (varint).
func AppendSteps(b []byte, steps []SegmentStep) []byte {
	for _, s := range steps[min(1, len(steps)):] {
		b = binary.AppendVarint(binary.AppendUvarint(b, s.Command), s.Change)
	}
	return b
}

// SegmentKeys is how many keys a segment has as of a TS that can see its row:
// the words and the tail are those of the row.
func SegmentKeys(words [2]uint64, tail []byte, ts store.TS) (int64, error) {
	keys := int64(words[1])
	for len(tail) > 0 {
		command, n := binary.Uvarint(tail)
		change, m := binary.Varint(tail[max(n, 0):])
		if n <= 0 || m <= 0 || command >= store.MaxCommands {
			return 0, fmt.Errorf("%w: the steps of a segment %x", store.ErrCorrupt, tail)
		}
		tail = tail[n+m:]
		if words[0] == ts.Index() && store.At(words[0], int(command)) > ts {
			keys -= change
		}
	}
	if keys < 0 {
		return 0, fmt.Errorf("%w: a segment of %d keys", store.ErrCorrupt, keys)
	}
	return keys, nil
}

// Count is the number of live keys in a request's range. It looks at the keys of
// the segments that the range begins and ends in, and at the rows of those
// between.
func (s *Reader) Count(key, end []byte) (n int64, err error) {
	m, err := s.wholeSegments(key, end)
	if err != nil {
		return 0, err
	}
	if !m.found {
		return s.countKeys(key, end)
	}
	if n, err = s.countKeys(key, m.from); err != nil {
		return 0, err
	}
	if n += m.keys; m.to == nil {
		return n, nil
	}
	last, err := s.countKeys(m.to, end)
	return n + last, err
}

func (s *Reader) countKeys(key, end []byte) (n int64, err error) {
	err = s.Scan(key, end, false, func(*Item) (bool, error) {
		n++
		return true, nil
	})
	return n, err
}

// middle is the part of a range that consists of whole segments, [from, to); to
// is nil where it goes to the end of the store.
type middle struct {
	found    bool
	from, to []byte
	keys     int64
}

// wholeSegments finds the segments that begin and end in a request's range.
func (s *Reader) wholeSegments(key, end []byte) (m middle, err error) {
	var from, to string
	var last int64
	err = s.SegmentsFrom(key, end, func(first string, keys int64) {
		m.keys += last
		if !m.found {
			m.found, from = true, first
		}
		to, last = first, keys
	})
	if err != nil {
		return middle{}, err
	}
	m.from = []byte(from)
	if keyspace.Unbounded(end) {
		m.keys += last
	} else if from == to {
		return middle{}, nil
	} else {
		m.to = []byte(to)
	}
	if !m.found {
		return m, nil
	}
	m.keys -= netCreated(s.Later, m.from, m.to)
	return m, nil
}

// SegmentsFrom calls fn for the segments that begin in a request's range or
// right behind it, as the view has them. In a batch, it may merge all but the last one.
func (s *Reader) SegmentsFrom(key, end []byte, fn func(first string, keys int64)) error {
	open := keyspace.Unbounded(end)
	if s.Sums.merged(s.Segments, key, end, fn) {
		return nil
	}
	if s.Segments != nil {
		behind := string(end)
		s.Segments.Ascend(&Segment{First: string(key)}, func(g *Segment) bool {
			in := open || g.First <= behind
			if in {
				fn(g.First, g.Keys)
			}
			if s.Sums != nil {
				s.Sums.Visits++
			}
			return in
		})
		return nil
	}
	lower, upper := AppendSegmentKey(nil, key), []byte{PrefixSegment + 1}
	if !open {
		upper = append(AppendSegmentKey(nil, end), 0)
	}
	var words [2]uint64
	var tail []byte
	return row.Scan(s.View, lower, upper, words[:], &tail, func(stateKey []byte) (bool, error) {
		keys, err := SegmentKeys(words, tail, s.TS)
		fn(string(stateKey[1:]), keys)
		return true, err
	})
}

// FirstSegmentKeys is the number of keys in the segment of a key, before the batch.
func (s *Reader) FirstSegmentKeys(key []byte) (n int) {
	s.Segments.Descend(&Segment{First: string(key)}, func(g *Segment) bool {
		n = int(g.Keys)
		return false
	})
	return n
}

// About estimates the keys of a range, to within two segments.
func (s *Reader) About(key, end []byte) (n int, err error) {
	err = s.SegmentsFrom(key, end, func(_ string, keys int64) { n += int(keys) })
	return n, err
}

// netCreated is the number of creations minus deletions of user keys in [from, to). A nil to means
// no bound.
func netCreated(changes []livekeys.Change, from, to []byte) (n int64) {
	for _, c := range changes {
		switch key := c.Key[1:]; {
		case key < string(from) || (to != nil && key >= string(to)):
		case c.Created:
			n++
		default:
			n--
		}
	}
	return n
}
