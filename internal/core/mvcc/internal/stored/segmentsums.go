package stored

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/prefixsum"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// SegmentSums makes repeated counts of keys within one batch cheap. A count normally visits all segments of its range. Once a
// batch's counts have together visited all segments more than a few times, SegmentSums builds prefix sums of the segments, and
// each further count takes two binary searches. A SegmentSums must always be used with the same segments.
type SegmentSums struct {
	Visits int            // the number of segments that counts have visited so far
	sums   prefixsum.Sums // the numbers of keys by each segment's first key; nil until they are needed
}

// segmentWalksMax is how many times over a batch's counts may visit all segments before the prefix sums are built.
const segmentWalksMax = 4

// merged does the work of Reader.SegmentsFrom with at most two calls of fn. The first call reports all segments but
// the last as if they were one, and the second reports the last, of which the range may have only a part. For
// example, segments that begin at a, f and p with 3, 4 and 5 keys are reported as (a, 7) and (p, 5).
//
// It returns false, without calling fn, if the caller has to visit the segments itself. A nil SegmentSums always returns false.
func (s *SegmentSums) merged(tree ordered.Tree[*Segment], key, end []byte, fn func(first string, keys int64)) bool {
	if s == nil || s.Visits <= segmentWalksMax*tree.Len() {
		return false
	}
	if s.sums == nil {
		weights := make([]prefixsum.Weight, 0, tree.Len())
		tree.Scan(func(g *Segment) bool {
			weights = append(weights, prefixsum.Weight{Key: []byte(g.First), N: g.Keys})
			return true
		})
		s.sums = prefixsum.Accumulate(weights)
	}
	p := s.sums
	from, last := p.Index(key), len(p)-1
	if !keyspace.Unbounded(end) {
		last = p.Index(append(slices.Clip(end), 0)) - 1
	}
	if from < last {
		fn(string(p[from].Key), p.First(last)-p.First(from))
	}
	if from <= last {
		fn(string(p[last].Key), p[last].N-p.First(last))
	}
	return true
}
