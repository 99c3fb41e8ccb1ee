// Package prefixsum quickly adds up the numbers that belong to the keys below a given key. The state machine uses it to count the
// keys of ranges.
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

// Sums is a list that is sorted by key. The N of each element is the sum of the weights up to and including its own.
// For example, the weights a:1, c:-1, d:5 have the sums a:1, c:0, d:5. The sum of the weights before d is
// First(Index(d)), which is First(2), or 0.
type Sums []Weight

// Accumulate turns sorted weights into their sums, in place.
func Accumulate(weights []Weight) Sums {
	for i := 1; i < len(weights); i++ {
		weights[i].N += weights[i-1].N
	}
	return weights
}

// Index returns the number of elements whose keys are less than key.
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

// Weighted is an element of a log. It is usually a pointer: LogSums tells elements apart by comparing them, so an
// element that has been removed from a log must never be added again.
type Weighted interface {
	comparable
	Weight() (key []byte, n int64)
}

// LogSums sums the weights of a log's elements whose keys are less than some key. The log is in the order of time,
// not of keys. Its owner appends to it, and may cut off its end in a rollback. The zero value is ready to use.
//
// A sum divides its part of the log into blocks. The size of a block is a power of two, and its start is a multiple
// of its size, so different sums mostly need the same blocks. Each block is sorted once, when it is first needed, and
// then costs one binary search. A sum over n elements thus takes O(log² n) steps.
//
// For example, the elements from 16 to 100 are divided into [16, 32), [32, 64), [64, 96) and [96, 100). The last
// block is too small to be worth sorting, so its four elements are read one by one.
type LogSums[T Weighted] struct {
	blocks map[[2]int]sortedBlock[T] // the blocks that have been sorted, by their bounds in the log
	Visits int                       // how many elements have been read; tests use it as a measure of cost
}

// sortedBlock has the sums of one block.
type sortedBlock[T Weighted] struct {
	// last is the block's last element in the log. A rollback that changes any element of the block also replaces the last
	// element. So the cached sums are valid exactly as long as the log still has this element at the block's end.
	last T
	sums Sums
}

// sortedBlockMin is the size below which blocks are not worth sorting.
const sortedBlockMin = 16

// Before returns the sum of the weights in log[from:] whose keys are less than key. kept is the length to which a rollback would
// cut the log. No sorted block crosses that length, so a rollback does not invalidate a large block.
func (s *LogSums[T]) Before(key []byte, log []T, from, kept int) (sum int64) {
	for from < len(log) {
		limit := len(log)
		if from < kept {
			limit = min(limit, kept)
		}
		// The block's size is the largest power of two that divides from and keeps the block's end within limit.
		fits, divides := bits.Len(uint(limit-from))-1, bits.TrailingZeros(uint(from))
		to := from + 1<<min(fits, divides)
		if to-from >= sortedBlockMin {
			sums := s.block(log, from, to)
			sum += sums.First(sums.Index(key))
		} else {
			s.Visits += to - from
			sum += sumUnsorted(key, log[from:to])
		}
		from = to
	}
	return sum
}

// sumUnsorted reads all elements, and returns the sum of the weights whose keys are less than key.
func sumUnsorted[T Weighted](key []byte, elements []T) (sum int64) {
	for _, e := range elements {
		elementKey, n := e.Weight()
		if bytes.Compare(elementKey, key) < 0 {
			sum += n
		}
	}
	return sum
}

// block returns the sums of log[from:to]. It sorts the block unless it has a valid result from before.
func (s *LogSums[T]) block(log []T, from, to int) Sums {
	bounds, last := [2]int{from, to}, log[to-1]
	cached := s.blocks[bounds]
	if cached.last == last {
		return cached.sums
	}
	weights := make([]Weight, 0, to-from)
	for _, e := range log[from:to] {
		key, n := e.Weight()
		if n != 0 {
			weights = append(weights, Weight{key, n})
		}
	}
	slices.SortFunc(weights, func(a, b Weight) int { return bytes.Compare(a.Key, b.Key) })
	s.Visits += to - from
	if s.blocks == nil {
		s.blocks = map[[2]int]sortedBlock[T]{}
	}
	sums := Accumulate(weights)
	s.blocks[bounds] = sortedBlock[T]{last, sums}
	return sums
}
