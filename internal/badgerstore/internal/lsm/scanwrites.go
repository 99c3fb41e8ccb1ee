package lsm

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/core/store"
)

// skipVersions is how many versions of a key are stepped over before seeking is cheaper.
const skipVersions = passBytesMax / passBytes

// ScanWrites implements store.WriteScanner.
func (v *stateView) ScanWrites(lower, upper []byte, through store.TS, fn func(store.TS) (bool, error)) error {
	through = min(through, v.ts)
	it := writeIterator{view: v, lower: stateKey(lower), upper: []byte{statePrefix + 1}}
	if upper != nil {
		it.upper = stateKey(upper)
	}
	waiting, err := it.open(through)
	if err != nil {
		return err
	}
	defer v.closeIterator(it.badger)
	for _, writes := range waiting {
		if err := writes.scanWrites(lower, upper, through, fn); err != nil {
			return err
		}
	}
	for older := true; ; {
		ts, ok, err := it.next(older)
		if err != nil || !ok {
			return err
		}
		if older, err = fn(ts); err != nil {
			return err
		}
	}
}

// scanWrites implements ScanWrites for buffered writes.
func (s sortedWrites) scanWrites(lower, upper []byte, through store.TS, fn func(store.TS) (bool, error)) error {
	for m := s.from(lower, through); m != nil && (upper == nil || bytes.Compare(m.Key, upper) < 0); {
		if m.TS > through {
			m = s.from(m.Key, through)
			continue
		}
		older, err := fn(m.TS)
		switch {
		case err != nil:
			return err
		case older && m.TS > 0:
			m = s.from(m.Key, m.TS-1)
		default:
			m = s.from(append(bytes.Clone(m.Key), 0), through)
		}
	}
	return nil
}

// writeIterator iterates over the versions that Badger has of a range, without their values.
type writeIterator struct {
	view         *stateView
	badger       *badger.Iterator
	lower, upper []byte // the bounds, with statePrefix
	key          []byte // the key of the current version; nil before the first
}

// open creates Badger's iterator, and returns the buffered writes. It takes the write buffers before it creates the iterator, so
// that it misses no write that moves from a buffer to Badger meanwhile.
func (it *writeIterator) open(through store.TS) (waiting [2]sortedWrites, err error) {
	if err := it.view.enter(); err != nil {
		return waiting, err
	}
	defer it.view.leave()
	s := it.view.state
	waiting, ok := s.pending.sorted()
	for ; !ok; waiting, ok = s.pending.sorted() {
		if err := s.Flush(); err != nil {
			return waiting, err
		}
	}
	it.badger, err = s.iterator(through, badger.IteratorOptions{AllVersions: true, Prefix: commonPrefix(it.lower, it.upper)})
	return waiting, err
}

// next moves to the next older version of the current key if older is set, and otherwise skips to the next key.
func (it *writeIterator) next(older bool) (ts store.TS, ok bool, err error) {
	if err := it.view.enter(); err != nil {
		return 0, false, err
	}
	defer it.view.leave()
	defer it.view.state.guardRead(&err)
	if it.key == nil {
		it.badger.Seek(it.lower)
	} else {
		it.badger.Next()
	}
	for n := 0; it.badger.Valid(); n++ {
		item := it.badger.Item()
		skipped := !older && bytes.Equal(item.Key(), it.key)
		switch {
		case bytes.Compare(item.Key(), it.upper) >= 0:
			return 0, false, nil
		case skipped && n >= skipVersions:
			it.badger.Seek(append(it.key, 0))
		case skipped || isOverlap(item):
			it.badger.Next()
		default:
			it.key = append(it.key[:0], item.Key()...)
			return store.TS(item.Version()), true, nil
		}
	}
	return 0, false, nil
}
