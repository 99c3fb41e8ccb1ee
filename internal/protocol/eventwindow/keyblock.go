package eventwindow

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// KeySet holds the keys of a block of events. It never changes, so any goroutine may read it.
type KeySet struct {
	data []byte   // the distinct keys in ascending order, without separators
	ends []uint32 // where each key ends in data
}

// NewKeySet returns a set with copies of the keys, which may take up to 4 GiB. It reorders the slice.
func NewKeySet(keys [][]byte) *KeySet {
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	s := &KeySet{data: slices.Concat(keys...), ends: make([]uint32, len(keys))}
	end := 0
	for i, key := range keys {
		end += len(key)
		s.ends[i] = uint32(end)
	}
	return s
}

func (s *KeySet) key(i int) []byte {
	if i == 0 {
		return s.data[:s.ends[0]]
	}
	return s.data[s.ends[i-1]:s.ends[i]]
}

// Len returns the number of distinct keys.
func (s *KeySet) Len() int { return len(s.ends) }

// Rank returns the number of keys that are less than a key.
func (s *KeySet) Rank(key []byte) int {
	return sort.Search(len(s.ends), func(i int) bool { return bytes.Compare(s.key(i), key) >= 0 })
}

// Ranks yields the index, in sorted order, of each key of the set that is in a range. keyspace.Watched defines the range.
func (s *KeySet) Ranks(key, end []byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := s.Rank(key); i < len(s.ends) && keyspace.Watched(key, end, s.key(i)); i++ {
			if !yield(i) {
				return
			}
		}
	}
}

// Overlaps reports whether the set has a key in a range.
func (s *KeySet) Overlaps(key, end []byte) bool {
	for range s.Ranks(key, end) {
		return true
	}
	return false
}

// Bytes returns the memory that the set takes.
func (s *KeySet) Bytes() int { return cap(s.data) + 4*cap(s.ends) }
