// Package prefixsum answers one question quickly: given numbers that belong to keys, what is the sum of those whose
// keys are less than some key? The state machine uses it to count the keys of ranges.
package prefixsum

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
)

// Weight is a number that belongs to a key.
type Weight struct {
	Key []byte
	N   int64
}

// Sums has sorted keys, each with the sum of the weights up to and including its own.
type Sums []Weight

// Accumulate turns sorted weights into their sums, in place.
func Accumulate(weights []Weight) Sums {
	for i := 1; i < len(weights); i++ {
		weights[i].N += weights[i-1].N
	}
	return weights
}

// Index returns the number of keys before one.
func (p Sums) Index(key []byte) int {
	return sort.Search(len(p), func(i int) bool { return bytes.Compare(p[i].Key, key) >= 0 })
}

// First returns the sum of the first n weights.
func (p Sums) First(n int) int64 {
	if n == 0 {
		return 0
	}
	return p[n-1].N
}

// Weighted is an element of a log. No element is added twice.
type Weighted interface {
	comparable
	Weight() (key []byte, n int64)
}

// LogSums sums the weights before a key in any part of a log, in O(log² n). It divides the part into
// aligned blocks whose sizes are powers of two, and sorts each block when it is first needed.
type LogSums[T Weighted] struct {
	blocks map[[2]int]sortedBlock[T] // by their bounds in the log
	Visits int                       // of elements, for tests
}

type sortedBlock[T Weighted] struct {
	last T // the block is stale if the log has another element there
	sums Sums
}

// sortedBlockMin is the size below which blocks are not worth sorting.
const sortedBlockMin = 16

// Before sums log[from:]. No block spans kept, so a rollback to there does not waste a large one.
func (s *LogSums[T]) Before(key []byte, log []T, from, kept int) (sum int64) {
	for from < len(log) {
		to := len(log)
		if from < kept {
			to = min(to, kept)
		}
		to = from + 1<<min(bits.Len(uint(to-from))-1, bits.TrailingZeros(uint(from)))
		if to-from >= sortedBlockMin {
			sums := s.block(log, from, to)
			sum, from = sum+sums.First(sums.Index(key)), to
		}
		for ; from < to; from++ {
			s.Visits++
			if k, n := log[from].Weight(); bytes.Compare(k, key) < 0 {
				sum += n
			}
		}
	}
	return sum
}

func (s *LogSums[T]) block(log []T, from, to int) Sums {
	if b := s.blocks[[2]int{from, to}]; b.last == log[to-1] {
		return b.sums
	}
	weights := make([]Weight, 0, to-from)
	for _, e := range log[from:to] {
		if key, n := e.Weight(); n != 0 {
			weights = append(weights, Weight{key, n})
		}
	}
	slices.SortFunc(weights, func(a, b Weight) int { return bytes.Compare(a.Key, b.Key) })
	s.Visits += to - from
	if s.blocks == nil {
		s.blocks = map[[2]int]sortedBlock[T]{}
	}
	b := sortedBlock[T]{log[to-1], Accumulate(weights)}
	s.blocks[[2]int{from, to}] = b
	return b.sums
}
