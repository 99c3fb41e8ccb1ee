package lsm

import (
	"bytes"
	"errors"
	"math"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// A key that is overwritten all the time has thousands of versions until a merge drops them. An iterator normally steps over the
// versions, and counts a cost of passBytes for each step. Once the total for a key exceeds both passBytesMax and the cost of a
// seek (see seekCost), the iterator seeks to the next key instead.
const (
	passBytesMax = 16 << 10
	passBytes    = 1 << 10
)

// unreadBytesMax is how many bytes of values a forward scan passes without needing one, before it switches to summaries.
const unreadBytesMax = 256 << 10

// stateIterator implements store.Iterator. Badger's iterator gives it all versions,
// also those that the view does not see: Badger itself would walk through them.
//
// A forward scan that passes many values without reading any switches to the tables' summaries, which have only the start (the
// "head") of each value. It switches back when the caller needs a whole value.
type stateIterator struct {
	view         *stateView
	badger       *badger.Iterator
	entries      y.Iterator // the iterator in use: Badger's internal iterator, or it.summaries
	lower, upper []byte     // the bounds, with statePrefix
	reverse      bool
	started      bool
	key          []byte // the current key, with statePrefix
	stored       []byte // the current stored value, in Badger's memory
	copied       []byte // a copy of stored, for the caller
	version      uint64
	visited      int
	seekBytes    int // see seekCost; 0 until it is needed
	err          error

	passed    int64 // the bytes of all values passed so far, including deleted and overwritten ones
	needed    int64 // the value of it.passed when the caller last needed a whole value
	ahead     readAhead
	summaries y.Iterator   // iterates over the tables' summaries; nil until the scan first switches to them
	levels    []y.Iterator // the iterators that it.summaries merges, which Close must close
	headOnly  bool         // it.stored is from a summary, so it is only the start of the value
	headAsked bool         // Head was called for the current key

	everyVersion bool // Next moves to the next version: see ScanVersions
	deleted      bool // with everyVersion: the current version is a deletion
}

func (it *stateIterator) Next() bool { return it.nextThrough(nil) }

func (it *stateIterator) nextThrough(last []byte) (ok bool) {
	if it.err != nil {
		return false
	}
	it.err = it.view.enter()
	if it.err != nil {
		return false
	}
	defer it.view.leave()
	defer func() { ok = ok && it.err == nil }()
	defer it.view.state.guardRead(&it.err)
	if !it.started {
		it.started = true
		it.entries = badgerx.Entries(it.badger)
		if it.entries != nil {
			it.seekFrom(it.lower, it.upper)
		}
	}
	for !ok && it.err == nil && it.entries != nil && it.entries.Valid() {
		it.key = append(it.key[:0], y.ParseKey(it.entries.Key())...)
		if bytes.Compare(it.key, it.lower) < 0 || bytes.Compare(it.key, it.upper) >= 0 || beyond(it.Key(), last, it.reverse) {
			return false
		}
		ok, it.err = it.read()
		if it.reverse {
			continue
		}
		it.switchIfUnread()
		if it.passed >= it.view.state.longScan {
			it.ahead.advance(it.view.state.db, it.key, it.upper, it.entries == it.summaries)
		}
	}
	return ok
}

// switchIfUnread continues the scan in the tables' summaries, which have only the start of each value. It does so only if the
// caller has needed no whole value within the last longScan bytes. The scan resumes after the current key.
func (it *stateIterator) switchIfUnread() {
	if it.entries == it.summaries || it.passed-it.needed < min(unreadBytesMax, it.view.state.longScan) {
		return
	}
	if it.summaries == nil {
		it.summaries = badgerx.ReplaceLevels(it.entries, func(tables []*table.Table) y.Iterator {
			level := sstable.NewSummaryIterator(tables)
			it.levels = append(it.levels, level)
			return level
		})
	}
	it.entries = it.summaries
	it.seekPast()
}

// switchToValues stops reading the tables' summaries, and reads the current key again from the tables themselves, which have
// whole values.
func (it *stateIterator) switchToValues() error {
	version := it.version
	it.entries, it.needed = badgerx.Entries(it.badger), it.passed
	it.seekFrom(it.key, nil)
	live, err := it.read()
	if err == nil && (!live || it.version != version) {
		return datadir.Corruptf(it.view.state.dir, "key %q at %d is in a summary, but not in its table", it.Key(), version)
	}
	return err
}

// seek moves to the first key at or after lower. In a reverse scan, it moves to the last key before upper.
func (it *stateIterator) seek(lower, upper []byte) {
	from := lower
	if it.reverse {
		from = upper
	}
	it.entries.Seek(y.KeyWithTs(from, math.MaxUint64)) // sorts before every version of that key
}

// read loads the version of the current key that the view sees, and advances entries to the next key. It reports whether that
// version exists and is not a tombstone.
func (it *stateIterator) read() (live bool, err error) {
	if it.everyVersion {
		return it.readVersion(), nil
	}
	found := false
	it.headAsked = false
	for passed := 0; it.entries.Valid(); it.entries.Next() {
		key := it.entries.Key()
		if !bytes.Equal(y.ParseKey(key), it.key) {
			break
		}
		it.visited++
		passed += passBytes
		if passed > passBytesMax && passed > it.seekCost() {
			if it.reverse || !found { // the visible version may be among those that the seek skips
				live, err = it.get()
			}
			it.seek(append(it.key, 0), it.key)
			it.visited += passBytesMax / passBytes
			return live, err
		}
		version, value := y.ParseTs(key), it.entries.Value()
		it.passed += int64(len(value.Value))
		if store.TS(version) > it.view.ts || (found && !it.reverse) {
			continue // going forward, the newest version comes first; in reverse, it comes last
		}
		found, live = true, value.Meta&badgerx.Tombstone == 0
		it.version, it.stored, it.headOnly = version, value.Value, value.UserMeta == sstable.HeadOnly
	}
	return live, nil
}

// seekCost returns the cost of a seek, in the unit of passBytes. A seek searches each table of level 0 that overlaps the range.
func (it *stateIterator) seekCost() int {
	if it.seekBytes == 0 {
		tables := keyRange{it.lower, it.upper}.overlapped(badgerx.Tables(it.view.state.db, 0))
		it.seekBytes = passBytesMax + 2*passBytes*len(tables)
	}
	return it.seekBytes
}

func (it *stateIterator) get() (live bool, err error) {
	version, stored, err := it.view.find(it.Key())
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	it.version, it.stored, it.headOnly = version, stored, false
	return err == nil, err
}

// Visited returns the number of versions and tombstones visited so far, with seeks counted at their equivalent cost. The state
// machine caches the live keys of ranges for which this number is high.
func (it *stateIterator) Visited() int { return it.visited }

func (it *stateIterator) Key() []byte { return it.key[1:] }

func (it *stateIterator) Value() (value []byte) {
	// A call of Value after Head does not count as needing whole values: a table's summary would have served Head.
	if !it.headAsked {
		it.needed = it.passed
	}
	it.copy(wholeValue)
	if it.err == nil {
		value, it.err = it.view.state.unseal(it.version, it.Key(), it.copied)
	}
	return value
}

// Head implements store.HeadIterator.
func (it *stateIterator) Head(n int) (head []byte, verified bool) {
	it.headAsked = true
	if !it.headOnly && len(it.stored) <= sumBytes+n {
		return nil, false
	}
	it.copy(sumBytes + n)
	switch {
	case it.err != nil:
		return nil, false
	case it.headOnly:
		return it.copied[:min(n, len(it.copied))], true
	}
	return it.copied[sumBytes:], false
}

const wholeValue = math.MaxInt

// copy copies up to n bytes of the stored value. The caller cannot be given Badger's memory, because closing the state unmaps it.
func (it *stateIterator) copy(n int) {
	if it.err != nil {
		return
	}
	it.err = it.view.enter()
	if it.err != nil {
		return
	}
	defer it.view.leave()
	defer it.view.state.guardRead(&it.err)
	if n == wholeValue && it.headOnly {
		it.err = it.switchToValues()
	}
	it.copied = append(it.copied[:0], it.stored[:min(n, len(it.stored))]...)
}

func (it *stateIterator) Err() error { return it.err }

func (it *stateIterator) Close() {
	if it.badger != nil {
		it.view.closeIterator(it.badger, it.levels...)
		it.badger, it.entries, it.stored = nil, nil, nil
	}
}
