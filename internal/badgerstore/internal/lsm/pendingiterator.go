package lsm

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/store"
)

// countingIterator is an iterator that reports its cost: see stateIterator.Visited.
type countingIterator interface {
	store.Iterator
	store.HeadIterator
	Visited() int
	// nextThrough is like Next, but visits no key beyond the key last. A nil last means no bound. After nextThrough has returned
	// false, a call with a later bound continues the scan.
	nextThrough(last []byte) bool
}

// beyond reports whether key comes after the key last in the direction of the scan. A nil last means no bound.
func beyond(key, last []byte, reverse bool) bool {
	if reverse {
		return bytes.Compare(key, last) < 0
	}
	return last != nil && bytes.Compare(key, last) > 0
}

// pendingIterator merges buffered writes with an iterator over older versions, which is in the field older.
type pendingIterator struct {
	older  countingIterator
	more   bool // it.older is positioned at a key
	passed bool // it.older must advance: its key was returned or is shadowed by a write, or it has not started

	writes       sortedWrites
	lower, upper []byte // the range of the buffered writes that are not visited yet
	reverse      bool
	ts           store.TS
	visited      int             // the number of buffered keys visited
	next         *store.Mutation // the newest version of the next buffered key, or nil
	at           *store.Mutation // the current write; nil if the current key comes from it.older
}

// over returns an iterator that merges the buffered writes in [lower, upper), as of ts, into the iterator older, which covers the
// same range.
func (s sortedWrites) over(older countingIterator, lower, upper []byte, reverse bool, ts store.TS) countingIterator {
	if _, ok := s.Min(); !ok { // Min, because Len does not take the tree's lock
		return older
	}
	it := &pendingIterator{older: older, passed: true, writes: s, lower: bytes.Clone(lower), upper: bytes.Clone(upper), reverse: reverse, ts: ts}
	it.read()
	return it
}

// read advances to the next buffered key.
func (it *pendingIterator) read() {
	it.visited++
	if it.reverse {
		it.next = it.writes.last(it.lower, it.upper)
		if it.next != nil {
			it.upper = it.next.Key
		}
		return
	}
	it.next = it.writes.first(it.lower, it.upper)
	if it.next != nil {
		it.lower = append(append(it.lower[:0], it.next.Key...), 0)
	}
}

func (it *pendingIterator) Next() bool { return it.nextThrough(nil) }

// nextThrough advances the iterator over older versions only as far as the key of the next buffered write. Going further could be
// wasted work: many tombstones may follow, and most scans end early.
func (it *pendingIterator) nextThrough(last []byte) bool {
	for {
		bound, buffered := last, it.next != nil && !beyond(it.next.Key, last, it.reverse)
		if buffered {
			bound = it.next.Key
		}
		if it.passed || !it.more { // called even when exhausted, to detect a closed state
			it.more = it.older.nextThrough(bound)
		}
		if it.Err() != nil || (!it.more && !buffered) {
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

// order compares the key of the next buffered write with the current key of it.older, in the direction of the scan.
func (it *pendingIterator) order() int {
	switch {
	case it.next == nil:
		return 1
	case !it.more:
		return -1
	case it.reverse:
		return bytes.Compare(it.older.Key(), it.next.Key)
	}
	return bytes.Compare(it.next.Key, it.older.Key())
}

func (it *pendingIterator) Visited() int { return it.visited + it.older.Visited() }

func (it *pendingIterator) Err() error { return it.older.Err() }

func (it *pendingIterator) Close() { it.older.Close() }

func (it *pendingIterator) Key() []byte {
	if it.at == nil {
		return it.older.Key()
	}
	return slices.Clip(it.at.Key)
}

func (it *pendingIterator) Value() []byte {
	if it.at == nil {
		return it.older.Value()
	}
	return slices.Clip(it.at.Value)
}

// Head implements store.HeadIterator, which reads only the first bytes of a value. It returns nil for a buffered write, because
// reading a whole value from memory costs nothing.
func (it *pendingIterator) Head(n int) (head []byte, verified bool) {
	if it.at == nil {
		return it.older.Head(n)
	}
	return nil, false
}
