package fanout

import (
	"sync"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mutant"
)

// prefixes knows the position of the last event under each prefix and key, or a
// later bound. It is a set-associative table of fixed size: what it forgets, the
// least recently changed of a set, raises the bound of all that the set does not
// hold. Prefixes are told apart by a 64-bit hash; two of the same hash share a
// position, which is the later one and so a bound for both.
type prefixes struct {
	mu     sync.Mutex // snapshots share the table, which is too large to copy
	sets   int
	slots  []slot         // setSlots for each set; nil until the first use
	bounds []api.Position // of what a set does not hold
	// The table covers the events after floor, so no answer is before it. floor is start
	// until a Backfill lowers it.
	start, floor api.Position
}

type slot struct {
	tag  uint64 // 0: unused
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

// setOf returns the number and the slots of a tag's set. t.mu is locked.
func (t *prefixes) setOf(tag uint64) (n int, set []slot) {
	if t.slots == nil {
		t.slots, t.bounds = make([]slot, t.sets*setSlots), make([]api.Position, t.sets)
	}
	n = int(tag % uint64(t.sets))
	return n, t.slots[n*setSlots : (n+1)*setSlots]
}

// record notes an event at p under the prefix and gives the position of the one
// before it, or a later bound. Positions of one prefix never go back.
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

// recordOld notes an event at p that may be older than what the table has.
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
	case !p.After(t.bounds[n]): // covered, and the prefix may have been evicted with a later event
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

// extend takes that all events after a position have been recorded.
func (t *prefixes) extend(from api.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.floor = earlier(t.floor, from)
}

// last is the position of the last event under the prefix, or a later bound.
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

// appendTags gives the tags of the prefixes that an event is under, from the
// root to the deepest, and of the key itself, last.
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

// tag ends a hash, kind telling a prefix from the key of the same tokens, and
// spreads it over all bits.
func tag(h uint64, kind byte) uint64 {
	h = (h ^ uint64(kind)) * fnvPrime
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	return max(h, 1)
}
