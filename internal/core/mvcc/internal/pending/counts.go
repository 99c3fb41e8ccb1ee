package pending

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Segments holds all segments in memory, including the changes of the log entry that is being applied. A segment is a range of
// user keys with the number of its live keys: see stored.Segment.
type Segments struct {
	Tree    ordered.Tree[*stored.Segment]
	shown   ordered.Tree[*stored.Segment] // a copy of Tree for readers; nil if Tree has changed since the last copy
	touched []*stored.Segment             // the segments that the current log entry has changed
	pivot   stored.Segment
}

// Show returns an immutable copy of the current segments, for readers.
func (s *Segments) Show() ordered.Tree[*stored.Segment] {
	if s.shown == nil {
		s.shown = ordered.Copy(s.Tree)
	}
	return s.shown
}

// OpenSegments reads the segments of a view as of the end of an entry.
func OpenSegments(view store.View) (Segments, error) {
	less := func(a, b *stored.Segment) bool { return a.First < b.First }
	s := Segments{Tree: ordered.NewTree(less)}
	var words [2]uint64
	var tail []byte
	err := stored.ScanRows(view, []byte{stored.PrefixSegment}, []byte{stored.PrefixSegment + 1}, words[:], &tail, func(stateKey []byte) (bool, error) {
		keys, err := stored.SegmentKeys(words, tail, 0)
		s.Tree.Set(&stored.Segment{First: string(stateKey[1:]), Keys: keys})
		return true, err
	})
	if err != nil {
		return s, err
	}
	if first, _ := s.Tree.Min(); first != nil && first.First != "" {
		return s, fmt.Errorf("%w: the first segment is missing", store.ErrCorrupt)
	} else if first != nil {
		return s, nil
	}
	s.Tree.Set(&stored.Segment{})
	it := view.Scan([]byte{stored.PrefixKey}, []byte{stored.PrefixKey + 1}, false)
	defer it.Close()
	if it.Next() {
		return s, errors.New("the data was written by an earlier version, which did not count keys: keep it and use that version; in a rolling upgrade, nodes copy their data from the others automatically")
	}
	return s, it.Err()
}

// containing returns the segment that contains a key.
func (s *Segments) containing(key []byte) (found *stored.Segment) {
	s.pivot.First = string(key)
	ordered.Descend(s.Tree, &s.pivot, func(g *stored.Segment) bool {
		found = g
		return false
	})
	return found
}

// around returns the segments before and after g. Either is nil if there is none.
func (s *Segments) around(g *stored.Segment) (before, after *stored.Segment) {
	s.Tree.Descend(g, func(other *stored.Segment) bool {
		before = other
		return other == g
	})
	s.Tree.Ascend(g, func(other *stored.Segment) bool {
		after = other
		return other == g
	})
	if before == g {
		before = nil
	}
	if after == g {
		after = nil
	}
	return before, after
}

// touch returns a version of the segment g that the current log entry may modify. The first call for g replaces g in the tree by
// a copy, because readers may still use g.
func (s *Segments) touch(g *stored.Segment) *stored.Segment {
	if g.Entry == nil {
		g = &stored.Segment{First: g.First, Keys: g.Keys, Entry: &stored.SegmentEntry{}}
		s.Tree.Set(g)
		s.shown, s.touched = nil, append(s.touched, g)
	}
	return g
}

// reshape sets a segment's number of keys after segments were split or joined at the end of the log entry.
func (s *Segments) reshape(g *stored.Segment, keys int64) *stored.Segment {
	g = s.touch(g)
	g.Keys, g.Entry.Shaped = keys, true
	return g
}

// Count updates the segments' numbers of keys with the changes of a committed command.
func (s *Segments) Count(changes []*Version) {
	var g, next *stored.Segment // the segment of the previous key, and the segment after it
	for _, v := range changes {
		if v.Adds == 0 {
			continue
		}
		if g == nil || string(v.Key) < g.First || (next != nil && string(v.Key) >= next.First) {
			g = s.touch(s.containing(v.Key))
			next = nil
			if len(changes) > 1 {
				_, next = s.around(g)
			}
		}
		g.Keys += int64(v.Adds)
		e, command := g.Entry, uint64(v.TS%store.MaxCommands)
		if n := len(e.Steps); n > 0 && e.Steps[n-1].Command == command {
			e.Steps[n-1].Change += int64(v.Adds)
		} else {
			e.Steps = append(e.Steps, stored.SegmentStep{Command: command, Change: int64(v.Adds)})
		}
	}
}

// WriteSegments writes the rows of the segments that the log entry at index has changed. It must be called after the entry's
// other writes. full is the maximum number of keys in a segment: larger segments are split, and small ones are joined.
func (b *Batch) WriteSegments(s *Segments, index uint64, full int) error {
	if len(s.touched) == 0 {
		return nil
	}
	b.Src.TS = store.EndOf(index)
	slices.SortFunc(s.touched, func(x, y *stored.Segment) int { return strings.Compare(x.First, y.First) })
	counted := s.touched
	for _, g := range counted {
		g.Entry.Keys = g.Keys
		if g.Keys < 0 {
			return fmt.Errorf("%w: segment %q has %d keys", store.ErrCorrupt, g.First, g.Keys)
		}
	}
	for _, g := range counted {
		if err := s.shape(g, &b.Src, int64(full)); err != nil {
			return err
		}
	}
	for _, g := range s.touched {
		b.writeSegment(g, index)
		g.Entry = nil
	}
	s.touched = s.touched[:0]
	return nil
}

func (b *Batch) writeSegment(g *stored.Segment, index uint64) {
	e, end := g.Entry, b.Src.TS
	key := stored.AppendSegmentKey(b.Arena.Alloc(1+len(g.First)), g.First)
	if len(e.Steps) > 0 {
		// A split or join writes its own version of the row at the end of the entry. If both versions would have the same
		// timestamp, only that later one is written.
		if ts := store.At(index, int(e.Steps[0].Command)); ts < end || !e.Shaped {
			row := b.Row(key, stored.AppendSteps(nil, e.Steps), index, uint64(e.Keys))
			row.TS = ts
			b.Muts = append(b.Muts, row)
		}
	}
	if e.Gone {
		b.Muts = append(b.Muts, stored.Deletion(key, end))
	} else if e.Shaped {
		b.Muts = append(b.Muts, b.Row(key, nil, index, uint64(g.Keys)))
	}
}

// shape splits a segment that has more keys than the maximum, full, or joins a small segment with a neighbour. Any two neighbours
// together then have at least full/4 keys.
func (s *Segments) shape(g *stored.Segment, src *Source, full int64) error {
	if g.Keys > full {
		return s.split(g, src, full)
	}
	if g.Entry.Gone || g.Keys >= full/4 {
		return nil
	}
	before, after := s.around(g)
	if before != nil && before.Keys+g.Keys <= full/2 {
		return s.shape(s.join(before, g), src, full)
	} else if after != nil && g.Keys+after.Keys <= full/2 {
		return s.shape(s.join(g, after), src, full)
	}
	return nil
}

func (s *Segments) join(g, after *stored.Segment) *stored.Segment {
	g = s.reshape(g, g.Keys+after.Keys)
	after = s.reshape(after, 0)
	after.Entry.Gone = true
	s.Tree.Delete(after)
	return g
}

// split divides a segment into equal parts of at least full/2 keys.
func (s *Segments) split(g *stored.Segment, src *Source, full int64) error {
	parts := g.Keys / (full / 2)
	end := []byte{0}
	if _, after := s.around(g); after != nil {
		end = []byte(after.First)
	}
	var met int64
	bounds := make([]string, 1, parts)
	err := src.Scan([]byte(g.First), end, false, func(i *stored.Item) (bool, error) {
		if at := g.Keys * int64(len(bounds)) / parts; met == at && met < g.Keys {
			bounds = append(bounds, string(i.Key))
		}
		met++
		return true, nil
	})
	if err != nil {
		return err
	}
	if met != g.Keys {
		return fmt.Errorf("%w: segment %q has %d keys, not %d", store.ErrCorrupt, g.First, met, g.Keys)
	}
	for n := int64(1); n <= parts; n++ {
		if n > 1 {
			g = &stored.Segment{First: bounds[n-1]}
		}
		s.reshape(g, met*n/parts-met*(n-1)/parts)
	}
	return nil
}

// Fill creates segments for keys that a restore loads, which sort after all existing keys. first means that the store has no keys
// yet.
func (s *Segments) Fill(kvs []*kvpb.KeyValue, first bool, full int) {
	for size := full * 3 / 4; len(kvs) > 0; first = false {
		n := min(size, len(kvs))
		g := &stored.Segment{First: string(kvs[0].Key)}
		if first {
			g = s.containing(nil)
		}
		s.reshape(g, int64(n))
		kvs = kvs[n:]
	}
}
