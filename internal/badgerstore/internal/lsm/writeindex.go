package lsm

import (
	"bytes"
	"hash/maphash"
	"math/bits"
)

// writeIndex finds each key's newest write in a list. It is a hash table with linear probing, at most
// half full. Unlike a map, it has no pointers and grows without reading keys, which speeds up large deletes.
type writeIndex []indexSlot

type indexSlot struct {
	hash uint32 // 0 in an empty slot
	at   int32  // the write's index in the list
}

var writeSeed = maphash.MakeSeed()

func hashKey(key []byte) uint32 { return max(uint32(maphash.Bytes(writeSeed, key)), 1) }

// slot returns the slot of a key, or the empty one where it belongs.
func (x writeIndex) slot(list []write, key []byte, hash uint32) *indexSlot {
	for i := hash; ; i++ {
		if s := x.at(i); s.hash == 0 || (s.hash == hash && bytes.Equal(list[s.at].Key, key)) {
			return s
		}
	}
}

func (x writeIndex) at(i uint32) *indexSlot { return &x[i&uint32(len(x)-1)] }

// grow returns an index with the same contents and with room for the given total number of keys.
func (x writeIndex) grow(keys int) writeIndex {
	if 2*keys < len(x) {
		return x
	}
	larger := make(writeIndex, 1<<bits.Len(uint(2*keys)))
	for _, s := range x {
		if i := s.hash; i != 0 {
			for larger.at(i).hash != 0 {
				i++
			}
			*larger.at(i) = s
		}
	}
	return larger
}
