package livekeys

import (
	"container/list"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
)

// bounds is the key range [lower, upper).
type bounds struct{ lower, upper string }

func (b bounds) contains(key string) bool { return b.lower <= key && key < b.upper }

// span is a range together with all of its live keys, in order.
type span struct {
	bounds
	keys  []string
	bytes int // the span's share of spans.bytes
	lru   *list.Element
}

// within returns the span's keys in b.
func (s *span) within(b bounds) []string {
	from, _ := slices.BinarySearch(s.keys, b.lower)
	to, _ := slices.BinarySearch(s.keys, b.upper)
	return s.keys[from:to]
}

// spans is a set of disjoint spans. Large ones are split, and small adjacent ones are merged, so
// the number of spans in a cached range is proportional to its live keys.
type spans struct {
	keysMax int
	tree    ordered.Map[string, *span] // by lower bound
	lru     list.List                  // most recently used first
	bytes   int
}

func newSpans(keysMax int) spans {
	return spans{keysMax: keysMax, tree: ordered.NewMap[string, *span]()}
}

// containing returns the span whose range contains key, or nil.
func (ss *spans) containing(key string) (found *span) {
	ss.tree.Descend(key, func(_ string, s *span) bool {
		if key < s.upper {
			found = s
		}
		return false
	})
	return found
}

// before returns the last span that begins before key, or nil.
func (ss *spans) before(key string) (found *span) {
	ss.tree.Descend(key, func(lower string, s *span) bool {
		if lower < key {
			found = s
		}
		return found == nil
	})
	return found
}

// first returns the longest beginning of b that is either in one span or not cached at all. It also returns that span, or nil if
// the range is not cached.
func (ss *spans) first(b bounds) (bounds, *span) {
	if s := ss.containing(b.lower); s != nil {
		return bounds{b.lower, min(b.upper, s.upper)}, s
	}
	ss.tree.Ascend(b.lower, func(lower string, _ *span) bool {
		b.upper = min(b.upper, lower)
		return false
	})
	return b, nil
}

// last is like first, but returns the last part of b.
func (ss *spans) last(b bounds) (bounds, *span) {
	s := ss.before(b.upper)
	switch {
	case s == nil:
		return b, nil
	case s.upper < b.upper:
		return bounds{max(b.lower, s.upper), b.upper}, nil
	}
	return bounds{max(b.lower, s.lower), b.upper}, s
}

// insert adds a span, unless another scan has cached a part of its range meanwhile.
func (ss *spans) insert(s *span) {
	if other := ss.before(s.upper); other != nil && other.upper > s.lower {
		return
	}
	s.lru = ss.lru.PushFront(s)
	ss.tree.Set(s.lower, s)
	ss.rebalance(s)
}

// clear records in the cache that a range has no live keys. Spans that overlap the range keep their parts outside it.
func (ss *spans) clear(b bounds) {
	parts := []*span{{bounds: b}}
	for s := ss.before(b.upper); s != nil && s.upper > b.lower; s = ss.before(b.upper) {
		ss.remove(s)
		for _, rest := range [...]bounds{{s.lower, b.lower}, {b.upper, s.upper}} {
			if rest.lower < rest.upper {
				parts = append(parts, &span{bounds: rest, keys: slices.Clone(s.within(rest))})
			}
		}
	}
	for _, s := range parts {
		ss.insert(s)
	}
}

func (ss *spans) remove(s *span) {
	ss.tree.Delete(s.lower)
	ss.lru.Remove(s.lru)
	ss.bytes -= s.bytes
}

// evict removes the least recently used spans until the rest fits into limit.
func (ss *spans) evict(limit int) {
	for ss.bytes > limit {
		ss.remove(ss.lru.Back().Value.(*span))
	}
}

// apply updates the spans that contain the changed keys.
func (ss *spans) apply(changes []Change) {
	var s *span // the span of the previous change; not rebalanced yet
	for _, c := range changes {
		if s != nil && (!s.contains(c.Key) || len(s.keys) > ss.keysMax) {
			ss.rebalance(s)
			s = nil
		}
		if s == nil {
			s = ss.containing(c.Key)
			if s == nil {
				continue
			}
		}
		if i, found := slices.BinarySearch(s.keys, c.Key); c.Created && !found {
			s.keys = slices.Insert(s.keys, i, c.Key)
		} else if !c.Created && found {
			s.keys = slices.Delete(s.keys, i, i+1)
		}
	}
	if s != nil {
		ss.rebalance(s)
	}
}

// rebalance splits or merges a span whose keys have changed, and updates its size.
func (ss *spans) rebalance(s *span) {
	half := ss.keysMax / 2
	for len(s.keys) > ss.keysMax {
		at := len(s.keys) - half - 1
		tail := &span{bounds: bounds{s.keys[at], s.upper}, keys: slices.Clone(s.keys[at:])}
		s.upper, s.keys = tail.lower, slices.Delete(s.keys, at, len(s.keys))
		tail.lru = ss.lru.InsertBefore(tail, s.lru)
		ss.tree.Set(tail.lower, tail)
		ss.measure(tail)
	}
	if len(s.keys) <= half {
		if prev := ss.before(s.lower); prev != nil && prev.upper == s.lower && len(prev.keys)+len(s.keys) <= half {
			s = ss.merge(prev, s)
		}
		if next, ok := ss.tree.Get(s.upper); ok && len(s.keys)+len(next.keys) <= half {
			ss.merge(s, next)
		}
	}
	ss.measure(s)
}

func (ss *spans) merge(s, next *span) *span {
	ss.remove(next)
	s.upper, s.keys = next.upper, append(s.keys, next.keys...)
	ss.lru.MoveToFront(s.lru)
	return s
}

// measure updates the memory that is accounted to a span, after releasing unused capacity.
func (ss *spans) measure(s *span) {
	const spanOverhead, stringHeader, allocationSlack = 200, 16, 8
	if cap(s.keys) > 2*len(s.keys)+8 {
		s.keys = append([]string(nil), s.keys...)
	}
	bytes := spanOverhead + len(s.lower) + len(s.upper) + stringHeader*cap(s.keys)
	for _, key := range s.keys {
		bytes += len(key) + allocationSlack
	}
	ss.bytes += bytes - s.bytes
	s.bytes = bytes
}
