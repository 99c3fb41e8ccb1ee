package stored

import (
	"slices"
	"sync"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// countCacheRanges is the number of ranges in a CountCache. About that many listings can be paged through concurrently without
// counting their remaining keys again.
const countCacheRanges = 256

// CountCache makes paging through a long list cheap. Every page reports how many keys its whole range has, so without
// the cache each page would count all keys that follow it. The cache keeps that number, and the next page subtracts
// the keys that it has passed. The count of a range at a published revision never changes, so no entry becomes stale.
// The cache is safe for concurrent use.
//
// For example, the first page of [a, z) at revision 9 leaves the rest [f, z), which is counted as 900 keys. The
// second page leaves [k, z). It counts only [f, k), finds 100 keys, and replaces the entry by [k, z) with 800.
type CountCache struct {
	mu sync.Mutex
	// ranges has at most countCacheRanges entries, the least recently used one first.
	ranges []*countedRange
}

// countedRange is the number of keys that a range had at a revision. It never changes once it is in the cache.
type countedRange struct {
	revision int64
	key, end string // as in a request
	keys     int64
}

// leadsTo reports whether the range rest can be what remains of r after some pages were read. Ascending pages raise a range's
// start, and descending pages lower its end.
func (r *countedRange) leadsTo(rest *countedRange) bool {
	if r.revision != rest.revision {
		return false
	}
	if r.end == rest.end {
		return r.key <= rest.key
	}
	if r.key != rest.key || keyspace.Unbounded([]byte(rest.end)) {
		return false
	}
	return r.end > rest.end || keyspace.Unbounded([]byte(r.end))
}

// nearest returns the cached range with the fewest keys of which rest is a remainder (see leadsTo), or nil.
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

// replace adds rest and removes old. If old is nil or has been removed, a full cache loses its oldest entry instead.
func (c *CountCache) replace(old, rest *countedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.ranges, old)
	if i < 0 && len(c.ranges) == countCacheRanges {
		i = 0
	}
	if i >= 0 {
		c.ranges = slices.Delete(c.ranges, i, i+1)
	}
	c.ranges = append(c.ranges, rest)
}

// CountRest is like Count, for the keys that follow a page. It uses the reader's CountCache, if it has one.
func (s *Reader) CountRest(key, end []byte) (n int64, err error) {
	if s.Counts == nil {
		return s.Count(key, end)
	}
	rest := &countedRange{revision: s.Revision, key: string(key), end: string(end)}
	known := s.Counts.nearest(rest)
	switch {
	case known == nil:
		n, err = s.Count(key, end)
	case known.end != rest.end: // descending pages have passed the keys from end on
		n, err = s.Count(end, []byte(known.end))
		n = known.keys - n
	case known.key != rest.key: // ascending pages have passed the keys before key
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
