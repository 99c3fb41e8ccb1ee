package stored

import (
	"slices"
	"sync"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// countCacheRanges is about how many lists can be paged through at the same time without counting their rest again.
const countCacheRanges = 256

// CountCache keeps the number of keys in the rest of recent lists, so that the next page counts only the keys
// that it has passed. The count of a range at a published revision never changes. A nil cache keeps nothing.
type CountCache struct {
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
		r.key == rest.key && !keyspace.Unbounded([]byte(rest.end)) && (r.end > rest.end || keyspace.Unbounded([]byte(r.end))))
}

// nearest returns the smallest range that leads to rest, or nil.
func (c *CountCache) nearest(rest *countedRange) (found *countedRange) {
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
func (c *CountCache) replace(old, rest *countedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.ranges, old); i >= 0 {
		c.ranges = slices.Delete(c.ranges, i, i+1)
	} else if len(c.ranges) == countCacheRanges {
		c.ranges = slices.Delete(c.ranges, 0, 1)
	}
	c.ranges = append(c.ranges, rest)
}

// CountRest is count for what follows a page.
func (s *Reader) CountRest(key, end []byte) (n int64, err error) {
	if s.Counts == nil {
		return s.Count(key, end)
	}
	rest := &countedRange{revision: s.Revision, key: string(key), end: string(end)}
	known := s.Counts.nearest(rest)
	switch {
	case known == nil:
		n, err = s.Count(key, end)
	case known.end != rest.end:
		n, err = s.Count(end, []byte(known.end))
		n = known.keys - n
	case known.key != rest.key:
		n, err = s.Count([]byte(known.key), key)
		n = known.keys - n
	default:
		n = known.keys
	}
	rest.keys = n
	if err == nil {
		s.Counts.replace(known, rest)
	}
	return n, err
}
