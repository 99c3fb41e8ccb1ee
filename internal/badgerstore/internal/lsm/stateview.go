package lsm

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// stateView implements store.View.
type stateView struct {
	state *State
	ts    store.TS
	room  []byte // a buffer for keys with statePrefix
}

// at returns a read-only transaction as of ts. Such a transaction holds no resources in Badger, so it need not be discarded.
func (s *State) at(ts store.TS) *badger.Txn { return s.db.NewTransactionAt(uint64(ts), false) }

func (s *State) iterator(ts store.TS, opts badger.IteratorOptions) (it *badger.Iterator, err error) {
	defer s.guardRead(&err)
	return s.at(ts).NewIterator(opts), nil
}

// guardRead, when deferred, turns a panic during a read into a corruption error, like datadir.Guard. There is one exception:
// Badger also panics in every read after it has failed to create a memtable. That is reported as a failed write, because it is no
// reason to mark the files as corrupt.
func (s *State) guardRead(err *error) {
	r := recover()
	if r == nil {
		return
	}
	if s.pending.committer.flushed() != nil { // waits for the write in progress
		*err = s.writable()
	} else {
		*err = datadir.Corruptf(s.dir, "the files are corrupt: %v", datadir.FirstLine(r))
	}
}

// enter keeps the database open until leave.
func (v *stateView) enter() error {
	v.state.open.RLock()
	if v.state.closed {
		v.state.open.RUnlock()
		return store.ErrClosed
	}
	return nil
}

func (v *stateView) leave() { v.state.open.RUnlock() }

// Get implements store.View.
func (v *stateView) Get(key []byte) (value []byte, err error) {
	if err := v.enter(); err != nil {
		return nil, err
	}
	defer v.leave()
	defer v.state.guardRead(&err)
	if len(key) == 0 {
		return nil, store.ErrNotFound
	}
	if m, ok := v.state.pending.find(key, v.ts); ok {
		if m.Delete {
			return nil, store.ErrNotFound
		}
		return slices.Clip(m.Value), nil
	}
	version, stored, err := v.find(key)
	if err != nil {
		return nil, err
	}
	return v.state.unseal(version, key, stored)
}

// value returns an item's stored value. The bytes are the item's own copy, and are valid as long as the item is.
func (s *State) value(item *badger.Item) (stored []byte, err error) {
	if err := item.Value(func(b []byte) error { stored = b; return nil }); err != nil {
		return nil, fmt.Errorf("badgerstore: %s: value of key %q: %w", s.dir, item.Key()[1:], err)
	}
	return stored, nil
}

// Scan implements store.View.
func (v *stateView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	it, waiting := v.openIterator(lower, upper, reverse)
	if it.err != nil {
		return it
	}
	young, old := waiting[0], waiting[1]
	return young.over(old.over(it, lower, upper, reverse, v.ts), lower, upper, reverse, v.ts)
}

// openIterator returns an iterator over a range in Badger, and the buffered writes. An error is reported by the iterator's Err.
func (v *stateView) openIterator(lower, upper []byte, reverse bool) (it *stateIterator, waiting [2]sortedWrites) {
	it = &stateIterator{view: v, lower: stateKey(lower), reverse: reverse}
	it.upper = []byte{statePrefix + 1}
	if upper != nil {
		it.upper = stateKey(upper)
	}
	if err := v.enter(); err != nil {
		it.err = err
		return it, waiting
	}
	defer v.leave()
	// Take the write buffers before creating Badger's iterator, so that the scan misses no write that moves from a buffer to
	// Badger meanwhile.
	waiting, ok := v.state.pending.sorted()
	for ; !ok; waiting, ok = v.state.pending.sorted() {
		if it.err = v.state.Flush(); it.err != nil {
			return it, waiting
		}
	}
	opts := badger.IteratorOptions{Reverse: reverse, AllVersions: true}
	if !reverse {
		// A prefix keeps Badger from reading ahead past the range. A reverse scan cannot use a prefix: the scan starts at its
		// upper bound, which may lack the prefix, and Badger would then end the scan at once.
		opts.Prefix = commonPrefix(it.lower, it.upper)
	}
	it.badger, it.err = v.state.iterator(math.MaxUint64, opts)
	return it, waiting
}

func commonPrefix(a, b []byte) []byte { return bytes.Clone(keyspace.CommonPrefix(a, b)) }

// Versions implements store.View. It iterates in reverse, so that the oldest version of each key comes first.
func (v *stateView) Versions(fn func(store.Mutation) error) error {
	if err := v.enter(); err != nil {
		return err
	}
	if err := v.state.Flush(); err != nil {
		v.leave()
		return err
	}
	it, err := v.state.iterator(v.ts, badger.IteratorOptions{AllVersions: true, Reverse: true, Prefix: []byte{statePrefix}})
	v.leave()
	if err != nil {
		return err
	}
	defer v.closeIterator(it)
	for first := true; ; first = false {
		m, ok, err := v.nextVersion(it, first)
		if err != nil || !ok {
			return err
		}
		if err := fn(m); err != nil {
			return err
		}
	}
}

// nextVersion moves to the next version. It holds the state open only for that step, because the callback of Versions may write
// to another database or wait for the network.
func (v *stateView) nextVersion(it *badger.Iterator, first bool) (m store.Mutation, ok bool, err error) {
	if err := v.enter(); err != nil {
		return m, false, err
	}
	defer v.leave()
	defer datadir.Guard(v.state.dir, &err)
	if first {
		it.Seek([]byte{statePrefix + 1})
	} else {
		it.Next()
	}
	for it.Valid() && isOverlap(it.Item()) {
		it.Next()
	}
	if !it.Valid() {
		return m, false, nil
	}
	item := it.Item()
	m = store.Mutation{Key: item.Key()[1:], TS: store.TS(item.Version()), Delete: item.IsDeletedOrExpired()}
	if m.Delete {
		return m, true, nil
	}
	if m.Value, err = v.state.value(item); err == nil {
		m.Value, err = v.state.unseal(item.Version(), m.Key, m.Value)
	}
	return m, err == nil, err
}

// closeIterator closes an iterator and those derived from it. If the database is closed, it does nothing, because the iterator's
// tables are gone.
func (v *stateView) closeIterator(it *badger.Iterator, derived ...y.Iterator) {
	if v.enter() == nil {
		defer v.leave()
		for _, d := range derived {
			_ = d.Close() // cannot fail, because the main iterator still holds the same tables
		}
		it.Close()
	}
}

// Close implements store.View.
func (v *stateView) Close() {
	if v.enter() == nil {
		defer v.leave()
		v.state.release(v)
	}
}
