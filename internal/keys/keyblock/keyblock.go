// Package keyblock lets the watch of a quiet range skip blocks of consecutive events.
//
// The keys of a block are sorted once, for all watches. Each watch then needs one binary search to
// learn that the block has no event of its range, instead of one comparison for each event.
package keyblock

import (
	"bytes"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// Set is the keys of a block. It never changes, so any goroutine may read it.
type Set struct {
	data []byte   // the distinct keys in ascending order, without separators
	ends []uint32 // where each key ends in data
}

// NewSet returns a set with copies of the keys, which may take up to 4 GiB. It reorders the slice.
func NewSet(keys [][]byte) *Set {
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	s := &Set{data: slices.Concat(keys...), ends: make([]uint32, len(keys))}
	end := 0
	for i, key := range keys {
		end += len(key)
		s.ends[i] = uint32(end)
	}
	return s
}

func (s *Set) key(i int) []byte {
	if i == 0 {
		return s.data[:s.ends[0]]
	}
	return s.data[s.ends[i-1]:s.ends[i]]
}

// Overlaps reports whether the set has a key in a range, as keyspace.Watched defines it.
func (s *Set) Overlaps(key, end []byte) bool {
	i := sort.Search(len(s.ends), func(i int) bool { return bytes.Compare(s.key(i), key) >= 0 })
	return i < len(s.ends) && keyspace.Watched(key, end, s.key(i))
}

// Bytes returns the memory that the set takes.
func (s *Set) Bytes() int { return cap(s.data) + 4*cap(s.ends) }
