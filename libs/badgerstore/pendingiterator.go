package badgerstore

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/core/store"
)

// pendingIterator is an iterator with newer writes in front of it.
type pendingIterator struct {
	store.Iterator      // of what is older
	more           bool // it is at a key
	passed         bool // that key was returned or is hidden, or it has not begun

	writes       sortedWrites
	lower, upper []byte // of those that are not read yet
	reverse      bool
	ts           store.TS
	next         *store.Mutation // the newest of the next key; nil after the last one
	at           *store.Mutation // nil at a key of the older iterator
}

// over puts the writes to [lower, upper), as of ts, in front of an iterator of that range.
func (s sortedWrites) over(older store.Iterator, lower, upper []byte, reverse bool, ts store.TS) store.Iterator {
	if _, ok := s.Min(); !ok { // Len does not take the tree's lock
		return older
	}
	it := &pendingIterator{Iterator: older, passed: true, writes: s, lower: bytes.Clone(lower), upper: bytes.Clone(upper), reverse: reverse, ts: ts}
	it.read()
	return it
}

// read goes on to the next key of the writes.
func (it *pendingIterator) read() {
	if it.reverse {
		if it.next = it.writes.last(it.lower, it.upper); it.next != nil {
			it.upper = it.next.Key
		}
	} else if it.next = it.writes.first(it.lower, it.upper); it.next != nil {
		it.lower = append(append(it.lower[:0], it.next.Key...), 0)
	}
}

func (it *pendingIterator) Next() bool {
	for {
		if it.passed || !it.more { // at its end it still tells that the state was closed
			it.more = it.Iterator.Next()
		}
		if it.Err() != nil || !it.more && it.next == nil {
			return false
		}
		order := it.order()
		if order > 0 {
			it.at, it.passed = nil, true
			return true
		}
		it.at = it.writes.asOf(it.next, it.ts)
		it.passed = order == 0 && it.at != nil
		it.read()
		if it.at != nil && !it.at.Delete {
			return true
		}
	}
}

// order is negative if the next write comes before the older iterator's key, 0 for the same.
func (it *pendingIterator) order() int {
	switch {
	case it.next == nil:
		return 1
	case !it.more:
		return -1
	case it.reverse:
		return bytes.Compare(it.Iterator.Key(), it.next.Key)
	}
	return bytes.Compare(it.next.Key, it.Iterator.Key())
}

func (it *pendingIterator) Key() []byte {
	if it.at == nil {
		return it.Iterator.Key()
	}
	return slices.Clip(it.at.Key)
}

func (it *pendingIterator) Value() []byte {
	if it.at == nil {
		return it.Iterator.Value()
	}
	return slices.Clip(it.at.Value)
}
