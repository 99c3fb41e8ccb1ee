package lsm

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
)

// tablePicker chooses which table of the level upper to merge into the next level, lower. Both lists are in key order, and upper
// is not empty.
type tablePicker func(upper, lower []*table.Table) *table.Table

// oldestTable chooses the table with the oldest data. So every table is merged eventually, and tombstones and overwrites reach
// the versions that they replace.
func oldestTable(upper, _ []*table.Table) *table.Table {
	return slices.MinFunc(upper, func(a, b *table.Table) int { return cmp.Compare(a.MaxVersion(), b.MaxVersion()) })
}

// leastOverlappingTable chooses the table whose merge rewrites the fewest bytes for each byte that it moves down.
func leastOverlappingTable(upper, lower []*table.Table) *table.Table {
	best, least := upper[0], math.Inf(1)
	for _, t := range upper {
		for len(lower) > 0 && endsBefore(lower[0], t) {
			lower = lower[1:]
		}
		var overlap int64
		for i := 0; i < len(lower) && !endsBefore(t, lower[i]); i++ {
			overlap += lower[i].Size()
		}
		if ratio := float64(overlap) / float64(t.Size()); ratio < least {
			best, least = t, ratio
		}
	}
	return best
}

// endsBefore reports whether all keys of a precede those of b.
func endsBefore(a, b *table.Table) bool {
	return bytes.Compare(y.ParseKey(a.Biggest()), y.ParseKey(b.Smallest())) < 0
}

// picker returns the tablePicker for a background merge. It normally picks the oldest table. But the oldest table may hold a few
// overwrites from all over the key space, so that merging it rewrites the whole next level and frees little room. While level 0
// has a backlog, the table with the least overlap is picked instead.
func (c *compactor) picker() tablePicker {
	if c.hasBacklog() {
		return leastOverlappingTable
	}
	return oldestTable
}

// hasBacklog reports whether level 0 has grown well beyond the size at which its merge is due.
func (c *compactor) hasBacklog() bool {
	return len(badgerx.Tables(c.db, 0)) > c.db.Opts().NumLevelZeroTables*5/4
}
