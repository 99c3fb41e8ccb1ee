package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Segment is a range of user keys with the number of its live keys. It extends from its first key to the first key of the next
// segment. The first segment begins with the empty key, so every key belongs to a segment. The segments' rows allow a range to be
// counted without visiting all of its keys.
//
// If a log entry creates or deletes keys in a segment, it writes the segment's row only once, however many of its commands do so.
// The row has the timestamp of the first such command, and lists the changes of the later commands, so that the count is known
// for every revision inside the entry.
//
// At the end of the entry, a segment that has grown too large is split, and a small segment is joined with a neighbour. The
// resulting rows have the timestamp of the end of the entry. The boundaries of segments depend on limits.segmentKeys, which may
// differ between nodes; no answer depends on the boundaries.
//
// A corrupt row fails its checksum. An intact row with a wrong count is detected when the segment is split, which visits its
// keys, or when the count becomes negative.
//
// The newest version of every segment is kept in memory. A published segment never changes: an entry modifies a copy.
type Segment struct {
	First string
	Keys  int64
	Entry *SegmentEntry // the changes of the log entry that is being applied; nil if there are none
}

// SegmentEntry describes how one log entry changes one segment.
type SegmentEntry struct {
	Steps  []SegmentStep // in the order of their commands
	Keys   int64         // the number of keys after the last step
	Shaped bool          // the segment is split or joined at the end of the entry
	Gone   bool          // the segment is joined to the segment before it
}

// SegmentStep is the change in a segment's number of keys that one command has made.
type SegmentStep struct {
	Command uint64 // the command's index in its entry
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

// SegmentKeys returns a segment's number of keys as of ts. words and tail are the fields of the segment's row that is visible at
// ts. The row has the count at the end of a log entry, so SegmentKeys subtracts the changes of that entry's commands after ts.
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

// Count returns the number of live keys in a request's range. It counts the keys one by one in the segments in which the range
// begins and ends, and uses the stored counts of the segments in between.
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

// middle is the part [from, to) of a range that consists of whole segments. to is nil if that part extends to the end of the
// store.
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

// SegmentsFrom calls fn for the segments that begin inside a request's range or exactly at its end, with their first key and
// their number of keys. In a batch, it may report all but the last segment as one: see SegmentSums.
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
	return ScanRows(s.View, lower, upper, words[:], &tail, func(stateKey []byte) (bool, error) {
		keys, err := SegmentKeys(words, tail, s.TS)
		fn(string(stateKey[1:]), keys)
		return true, err
	})
}

// FirstSegmentKeys returns the number of keys that the segment which contains a key had before the batch.
func (s *Reader) FirstSegmentKeys(key []byte) (n int) {
	s.Segments.Descend(&Segment{First: string(key)}, func(g *Segment) bool {
		n = int(g.Keys)
		return false
	})
	return n
}

// About estimates the number of keys in a range. The error is at most the size of two segments.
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
