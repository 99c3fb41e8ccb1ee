package mvcc

import (
	"slices"
	"sync"
)

// countCacheRanges is about how many lists can be paged through at the same time without counting their rest again.
const countCacheRanges = 256

// countCache keeps the number of keys in the rest of recent lists, so that the next page counts only the keys
// that it has passed. The count of a range at a published revision never changes. A nil cache keeps nothing.
type countCache struct {
	mu     sync.Mutex
	ranges []*countedRange // the least recently used first
}

// countedRange is a request's range at a revision. It never changes.
type countedRange struct {
	revision int64
	key, end string
	keys     int64
}

// leadsTo reports whether a range is what remains of r after some pages, ascending or descending.
func (r *countedRange) leadsTo(rest *countedRange) bool {
	return r.revision == rest.revision && (r.end == rest.end && r.key <= rest.key ||
		r.key == rest.key && !isOpenEnd([]byte(rest.end)) && (r.end > rest.end || isOpenEnd([]byte(r.end))))
}

// nearest returns the smallest range that leads to rest, or nil.
func (c *countCache) nearest(rest *countedRange) (found *countedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.ranges {
		if r.leadsTo(rest) && (found == nil || r.keys < found.keys) {
			found = r
		}
	}
	return found
}

// replace keeps rest instead of old, which may be nil.
func (c *countCache) replace(old, rest *countedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.ranges, old); i >= 0 {
		c.ranges = slices.Delete(c.ranges, i, i+1)
	} else if len(c.ranges) == countCacheRanges {
		c.ranges = slices.Delete(c.ranges, 0, 1)
	}
	c.ranges = append(c.ranges, rest)
}

// countRest is count for what follows a page.
func (s *source) countRest(key, end []byte) (n int64, err error) {
	if s.counts == nil {
		return s.count(key, end)
	}
	rest := &countedRange{revision: s.revision, key: string(key), end: string(end)}
	known := s.counts.nearest(rest)
	switch {
	case known == nil:
		n, err = s.count(key, end)
	case known.end != rest.end:
		n, err = s.count(end, []byte(known.end))
		n = known.keys - n
	case known.key != rest.key:
		n, err = s.count([]byte(known.key), key)
		n = known.keys - n
	default:
		n = known.keys
	}
	rest.keys = n
	if err == nil {
		s.counts.replace(known, rest)
	}
	return n, err
}
