package fanout

import (
	"sync"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
)

// prefixes is the table of last positions. For each prefix and key, it gives the position of the last event, or an upper bound.
//
// The table is a set-associative cache of fixed size, whose entries are identified by a tag, the hash of a prefix or key. When a
// set is full, its least recently changed entry is evicted, and the set's upper bound is raised to that entry's position. That
// bound is the answer for every tag that the set does not hold. If two prefixes have the same tag, they share the later of their
// positions, which is an upper bound for both.
type prefixes struct {
	mu     sync.Mutex // snapshots share the table, which is too large to copy
	sets   int
	slots  []slot         // setSlots slots for each set; nil until the first use
	bounds []api.Position // for each set, the upper bound for the tags that it does not hold
	// The table covers the events after the position floor, so it never answers with an earlier position. floor equals start
	// until a Backfill lowers it.
	start, floor api.Position
}

type slot struct {
	tag  uint64 // the hash of a prefix or key; 0 if the slot is unused
	last api.Position
}

const setSlots = 8

// newPrefixes makes a table for about n prefixes, for events after start.
func newPrefixes(n int, start api.Position) *prefixes {
	sets := 1
	for sets*setSlots < n {
		sets *= 2
	}
	return &prefixes{sets: sets, start: start, floor: start}
}

// setOf returns the number and the slots of the cache set to which a tag belongs. The caller holds t.mu.
func (t *prefixes) setOf(tag uint64) (n int, set []slot) {
	if t.slots == nil {
		t.slots, t.bounds = make([]slot, t.sets*setSlots), make([]api.Position, t.sets)
	}
	n = int(tag % uint64(t.sets))
	return n, t.slots[n*setSlots : (n+1)*setSlots]
}

// record notes an event at position p for the prefix or key whose hash is tag. It returns the position of the previous event for
// that tag, or an upper bound. The positions of one tag must be recorded in order.
func (t *prefixes) record(tag uint64, p api.Position) (previous api.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, set := t.setOf(tag)
	victim := &set[0]
	for i := range set {
		s := &set[i]
		if s.tag == tag {
			previous, s.last = s.last, p
			return later(previous, t.floor)
		}
		if victim.last.After(s.last) {
			victim = s
		}
	}
	previous = t.bounds[n]
	if victim.last.After(previous) && !mutant.Is(mutant.BoundForgotten) {
		t.bounds[n] = victim.last
	}
	*victim = slot{tag: tag, last: p}
	return later(previous, t.floor)
}

// recordOld is like record, for an event that may be older than the position that the table has for the tag.
func (t *prefixes) recordOld(tag uint64, p api.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, set := t.setOf(tag)
	oldest := &set[0]
	for i := range set {
		s := &set[i]
		if s.tag == tag {
			s.last = later(s.last, p)
			return
		}
		if oldest.last.After(s.last) {
			oldest = s
		}
	}
	switch {
	case !p.After(t.bounds[n]): // nothing to do: the set's upper bound covers p, and the tag may have been evicted with a later event
	case oldest.last.After(p):
		t.bounds[n] = p
	default:
		t.bounds[n] = later(t.bounds[n], oldest.last)
		*oldest = slot{tag: tag, last: p}
	}
}

// known is the position after which the table covers all events.
func (t *prefixes) known() api.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.floor
}

// extend records that the table now covers all events after the position from. Those events must have been recorded already.
func (t *prefixes) extend(from api.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.floor = earlier(t.floor, from)
}

// last returns the position of the last event for the prefix or key whose hash is tag, or an upper bound.
func (t *prefixes) last(tag uint64) api.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, set := t.setOf(tag)
	for _, s := range set {
		if s.tag == tag {
			return later(s.last, t.floor)
		}
	}
	return later(t.bounds[n], t.floor)
}

const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// appendTags appends the hashes (tags) of all prefixes of a key, from the root to the deepest, and then the hash of the key
// itself.
func (at place) appendTags(tags []uint64, key []byte) []uint64 {
	h := uint64(fnvOffset)
	tags = append(tags, tag(h, '>'))
	for i := range len(at.tokens) {
		if at.tokens[i] == '.' {
			tags = append(tags, tag(h, '>'))
		}
		h = (h ^ uint64(at.tokens[i])) * fnvPrime
	}
	if !at.full {
		for _, b := range key {
			h = (h ^ uint64(b)) * fnvPrime
		}
	}
	return append(tags, tag(h, '='))
}

// tag finishes the hash h and mixes its bits. kind distinguishes a prefix ('>') from a key ('=') with the same tokens. The result
// is never 0.
func tag(h uint64, kind byte) uint64 {
	h = (h ^ uint64(kind)) * fnvPrime
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	return max(h, 1)
}
