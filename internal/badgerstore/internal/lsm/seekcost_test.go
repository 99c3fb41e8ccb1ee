package lsm

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// Stepping over one version in each table is cheaper than searching all tables.
func TestScanSeeksOnlyPastDenseVersions(t *testing.T) {
	const versions = 30
	for perTable, seeks := range map[store.TS]bool{1: false, versions: true} {
		cfg := config(t.TempDir(), nil)
		cfg.ReadyBytes = 1
		s := open(t, cfg)
		for ts := store.TS(1); ts <= versions; ts++ {
			ok(t, s.Write([]store.Mutation{{Key: []byte("k"), TS: ts}}))
			if ts%perTable == 0 {
				ok(t, s.Flush())
			}
		}
		view, err := s.Read(versions)
		ok(t, err)
		it := view.Scan(nil, nil, false).(countingIterator)
		if found := it.Next(); !found || (it.Visited() != versions) != seeks {
			t.Errorf("%d versions per table: found %v at a cost of %d", perTable, found, it.Visited())
		}
		it.Close()
		view.Close()
	}
}
