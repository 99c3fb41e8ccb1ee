package memstore

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
)

// ScanVersions implements store.VersionScanner.
func (v *view) ScanVersions(lower, upper []byte, from store.TS) store.VersionIterator {
	return &versionIterator{view: v, upper: upper, pivot: version{key: string(lower), ts: from}}
}

type versionIterator struct {
	view    *view
	upper   []byte
	pivot   version // the next version is the first one from here on
	current version
	err     error
}

func (it *versionIterator) Next() bool {
	for it.err == nil {
		var found bool
		it.current, found, it.err = it.view.versionFrom(it.pivot)
		if !found || it.upper != nil && it.current.key >= string(it.upper) {
			return false
		}
		it.pivot = version{key: it.current.key, ts: min(it.current.ts-1, it.view.ts)}
		if it.current.ts == 0 {
			it.pivot.key += "\x00"
		}
		if it.current.ts <= it.view.ts {
			return true
		}
	}
	return false
}

func (it *versionIterator) Key() []byte { return []byte(it.current.key) }

func (it *versionIterator) Version() (store.TS, bool) { return it.current.ts, it.current.delete }

func (it *versionIterator) Value() []byte {
	if it.current.rotten {
		it.err = fmt.Errorf("%w: key %q at %d", store.ErrCorrupt, it.current.key, it.current.ts)
		return nil
	}
	return []byte(it.current.value)
}

func (it *versionIterator) Err() error { return it.err }

func (it *versionIterator) Close() {}
