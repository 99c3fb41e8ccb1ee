package lsm

import (
	"bytes"
	"slices"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// ScanVersions implements store.VersionScanner.
func (v *stateView) ScanVersions(lower, upper []byte, from store.TS) store.VersionIterator {
	stored, waiting := v.openIterator(lower, upper, false)
	stored.everyVersion, stored.version = true, uint64(from)
	it := &versionIterator{stateIterator: stored, waiting: waiting, passed: true}
	if stored.err == nil {
		for i := range waiting {
			it.buffered[i] = it.bufferedFrom(i, lower, from)
		}
	}
	return it
}

// versionIterator merges the versions in Badger with the buffered ones. A version can be in both.
type versionIterator struct {
	*stateIterator
	more   bool // stateIterator is at a version
	passed bool // stateIterator must advance: its version was returned, or it has not started

	waiting  [2]sortedWrites
	buffered [2]*store.Mutation // the next version in each write buffer, or nil
	at       *store.Mutation    // the current version; nil if it is stateIterator's
}

// bufferedFrom returns the first version in one of the two write buffers that the view can see, starting at key and ts. It
// returns nil if there is none.
func (it *versionIterator) bufferedFrom(buffer int, key []byte, ts store.TS) *store.Mutation {
	m := it.waiting[buffer].from(key, min(ts, it.view.ts))
	for ; m != nil && bytes.Compare(stateKey(m.Key), it.upper) < 0; m = it.waiting[buffer].from(m.Key, it.view.ts) {
		if m.TS <= it.view.ts {
			return m
		}
	}
	return nil
}

func (it *versionIterator) Next() bool {
	if it.passed {
		it.more = it.stateIterator.Next()
	}
	if it.err != nil {
		return false
	}
	it.at = it.buffered[0]
	if older := it.buffered[1]; it.at == nil || (older != nil && compareVersions(older, it.at) < 0) {
		it.at = older
	}
	it.passed = false
	if it.more {
		order := -1
		if it.at != nil {
			order = compareVersions(&store.Mutation{Key: it.stateIterator.Key(), TS: store.TS(it.version)}, it.at)
		}
		it.passed = order <= 0
		if order < 0 {
			it.at = nil
			return true
		}
	}
	for i, m := range it.buffered {
		switch {
		case m == nil || compareVersions(m, it.at) != 0:
		case m.TS == 0:
			it.buffered[i] = it.bufferedFrom(i, append(slices.Clip(m.Key), 0), it.view.ts)
		default:
			it.buffered[i] = it.bufferedFrom(i, m.Key, m.TS-1)
		}
	}
	return it.at != nil
}

func (it *versionIterator) Version() (store.TS, bool) {
	if it.at != nil {
		return it.at.TS, it.at.Delete
	}
	return store.TS(it.version), it.deleted
}

func (it *versionIterator) Key() []byte {
	if it.at != nil {
		return slices.Clip(it.at.Key)
	}
	return it.stateIterator.Key()
}

func (it *versionIterator) Value() []byte {
	if it.at != nil {
		return slices.Clip(it.at.Value)
	}
	return it.stateIterator.Value()
}

// Head implements store.HeadIterator, which reads only the first bytes of a value. It returns nil for a buffered write, because
// reading a whole value from memory costs nothing.
func (it *versionIterator) Head(n int) (head []byte, verified bool) {
	if it.at != nil {
		return nil, false
	}
	return it.stateIterator.Head(n)
}

// readVersion takes the place of read in a scan of all versions (ScanVersions). It loads the current version and advances by one.
// It reports whether that version is visible: not newer than the view, and not one of Reclaim's tombstones.
func (it *stateIterator) readVersion() bool {
	value := it.entries.Value()
	it.version, it.stored, it.headOnly = y.ParseTs(it.entries.Key()), value.Value, value.UserMeta == sstable.HeadOnly
	it.deleted, it.headAsked = value.Meta&badgerx.Tombstone != 0, false
	it.passed += int64(len(value.Value))
	it.entries.Next()
	return store.TS(it.version) <= it.view.ts && (it.version != overlapTS || !it.deleted)
}

// seekFrom seeks to key, or in a reverse scan to the last key before upper. In a scan of all versions, it skips the versions of
// key that are newer than it.version.
func (it *stateIterator) seekFrom(key, upper []byte) {
	if it.everyVersion {
		it.entries.Seek(y.KeyWithTs(key, it.version))
		return
	}
	it.seek(key, upper)
}

// seekPast seeks to the key after the current key. In a scan of all versions, it seeks to the version after the current version.
func (it *stateIterator) seekPast() {
	if it.everyVersion && it.version > 0 {
		it.entries.Seek(y.KeyWithTs(it.key, it.version-1))
		return
	}
	it.seek(append(it.key, 0), nil)
}
