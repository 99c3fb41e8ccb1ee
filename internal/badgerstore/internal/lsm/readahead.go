package lsm

import (
	"bytes"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
)

// readAhead loads the next tables of a long forward scan, such as that of a large delete. The kernel's
// own read-ahead starts anew in every file, and includes large values that the scan may not need.
type readAhead struct {
	summaries bool // the scan reads summaries instead of whole tables
	started   bool
	tables    []*table.Table // the tables that begin in the rest of the range, in key order; a merge may close them
	// keys is the number of leading elements of tables whose keys have been read ahead. indexes is the number whose table index
	// has been read ahead.
	keys, indexes int
}

const readAheadTables = 4

// advance is called for each key of a scan that ends before upper.
func (r *readAhead) advance(db *badger.DB, key, upper []byte, summaries bool) {
	if r.summaries != summaries {
		r.summaries, r.keys = summaries, 0
	}
	if !r.started {
		r.started, r.tables = true, tablesBetween(db, key, upper)
	}
	for len(r.tables) > 0 && bytes.Compare(firstKey(r.tables[0]), key) <= 0 {
		r.tables, r.keys, r.indexes = r.tables[1:], max(r.keys-1, 0), max(r.indexes-1, 0)
	}
	for ; r.indexes < min(2*readAheadTables, len(r.tables)); r.indexes++ {
		ifOpen(db, r.tables[r.indexes], sstable.ReadAheadIndex)
	}
	for ; r.keys < min(readAheadTables, len(r.tables)); r.keys++ {
		ifOpen(db, r.tables[r.keys], func(t *table.Table) {
			if !summaries || !sstable.ReadAheadSummary(t) {
				sstable.ReadAheadKeys(t, db.Opts().BlockSize)
			}
		})
	}
}

func firstKey(t *table.Table) []byte { return y.ParseKey(t.Smallest()) }

// tablesBetween returns the tables whose first key is between two keys, in key order.
func tablesBetween(db *badger.DB, lower, upper []byte) []*table.Table {
	tables := slices.DeleteFunc(allTables(db), func(t *table.Table) bool {
		return bytes.Compare(firstKey(t), lower) <= 0 || bytes.Compare(firstKey(t), upper) >= 0 ||
			y.SameKey(t.Smallest(), t.Biggest()) // the scan skips most versions of one key
	})
	slices.SortFunc(tables, func(a, b *table.Table) int { return bytes.Compare(firstKey(a), firstKey(b)) })
	return tables
}

// ifOpen calls fn unless the table has been merged, and keeps it open meanwhile.
func ifOpen(db *badger.DB, t *table.Table, fn func(*table.Table)) {
	badgerx.EachTableFor(db, firstKey(t), func(open *table.Table) {
		if open == t {
			fn(t)
		}
	})
}
