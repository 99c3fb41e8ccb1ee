package mvcc

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"

	"github.com/tidwall/btree"
)

// keyWeight is a number that belongs to a key.
type keyWeight struct {
	key []byte
	n   int64
}

// prefixSums has sorted keys, each with the sum of the weights up to and including its own.
type prefixSums []keyWeight

// accumulate turns sorted weights into their sums, in place.
func accumulate(weights []keyWeight) prefixSums {
	for i := 1; i < len(weights); i++ {
		weights[i].n += weights[i-1].n
	}
	return weights
}

// index returns the number of keys before one.
func (p prefixSums) index(key []byte) int {
	return sort.Search(len(p), func(i int) bool { return bytes.Compare(p[i].key, key) >= 0 })
}

// first returns the sum of the first n weights.
func (p prefixSums) first(n int) int64 {
	if n == 0 {
		return 0
	}
	return p[n-1].n
}

// weighted is an element of a log. No element is added twice.
type weighted interface {
	comparable
	weight() (key []byte, n int64)
}

// logSums sums the weights before a key in any part of a log, in O(log² n). It divides the part into
// aligned blocks whose sizes are powers of two, and sorts each block when it is first needed.
type logSums[T weighted] struct {
	blocks map[[2]int]sortedBlock[T] // by their bounds in the log
	visits int                       // of elements, for tests
}

type sortedBlock[T weighted] struct {
	last T // the block is stale if the log has another element there
	sums prefixSums
}

// sortedBlockMin is the size below which blocks are not worth sorting.
const sortedBlockMin = 16

// before sums log[from:]. No block spans kept, so a rollback to there does not waste a large one.
func (s *logSums[T]) before(key []byte, log []T, from, kept int) (sum int64) {
	for from < len(log) {
		to := len(log)
		if from < kept {
			to = min(to, kept)
		}
		to = from + 1<<min(bits.Len(uint(to-from))-1, bits.TrailingZeros(uint(from)))
		if to-from >= sortedBlockMin {
			sums := s.block(log, from, to)
			sum, from = sum+sums.first(sums.index(key)), to
		}
		for ; from < to; from++ {
			s.visits++
			if k, n := log[from].weight(); bytes.Compare(k, key) < 0 {
				sum += n
			}
		}
	}
	return sum
}

func (s *logSums[T]) block(log []T, from, to int) prefixSums {
	if b := s.blocks[[2]int{from, to}]; b.last == log[to-1] {
		return b.sums
	}
	weights := make([]keyWeight, 0, to-from)
	for _, e := range log[from:to] {
		if key, n := e.weight(); n != 0 {
			weights = append(weights, keyWeight{key, n})
		}
	}
	slices.SortFunc(weights, func(a, b keyWeight) int { return bytes.Compare(a.key, b.key) })
	s.visits += to - from
	if s.blocks == nil {
		s.blocks = map[[2]int]sortedBlock[T]{}
	}
	b := sortedBlock[T]{log[to-1], accumulate(weights)}
	s.blocks[[2]int{from, to}] = b
	return b.sums
}

// segmentSums replaces a batch's walks over the segments, once they have cost more than building it.
type segmentSums struct {
	visits int
	sums   prefixSums
}

// segmentWalksMax is how many times a batch walks over all segments before it sums them.
const segmentWalksMax = 4

// merged is source.segmentsFrom with all but the last segment merged. It returns false if the caller
// has to walk. A nil segmentSums always does.
func (s *segmentSums) merged(tree *btree.BTreeG[*segment], key, end []byte, fn func(first string, keys int64)) bool {
	if s == nil || s.visits <= segmentWalksMax*tree.Len() {
		return false
	}
	if s.sums == nil {
		weights := make([]keyWeight, 0, tree.Len())
		tree.Scan(func(g *segment) bool {
			weights = append(weights, keyWeight{[]byte(g.first), g.keys})
			return true
		})
		s.sums = accumulate(weights)
	}
	p := s.sums
	from, last := p.index(key), len(p)-1
	if !isOpenEnd(end) {
		last = p.index(append(slices.Clip(end), 0)) - 1
	}
	if from < last {
		fn(string(p[from].key), p.first(last)-p.first(from))
	}
	if from <= last {
		fn(string(p[last].key), p[last].n-p.first(last))
	}
	return true
}
