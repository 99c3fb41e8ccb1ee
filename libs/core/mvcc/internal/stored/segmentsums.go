package stored

import (
	"slices"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/prefixsum"
)

// SegmentSums replaces a batch's walks over the segments, once they have cost more than building it.
type SegmentSums struct {
	Visits int
	sums   prefixsum.Sums
}

// segmentWalksMax is how many times a batch walks over all segments before it sums them.
const segmentWalksMax = 4

// merged is source.segmentsFrom with all but the last segment merged. It returns false if the caller
// has to walk. A nil SegmentSums always does.
func (s *SegmentSums) merged(tree *btree.BTreeG[*Segment], key, end []byte, fn func(first string, keys int64)) bool {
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
