package maintenance

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

func TestNeedsRevision(t *testing.T) {
	const many = idleEntriesMax + 10
	const restored = cluster.RestoredIndex
	for p, want := range map[*mvcc.Published]bool{
		{Index: many, Revision: 1}:                                           true,
		{Index: 9, Revision: 1, Renewals: many}:                              true,
		{Index: many, Revision: 7, Compacted: 7, DiscardTS: store.At(5, 0)}:  true,
		{Index: many, Revision: 7, Compacted: 7, DiscardTS: store.At(50, 0)}: false,
		{Index: many, Revision: 8, Compacted: 7, DiscardTS: store.At(5, 0)}:  false,

		// After a restore, only the entries of the new cluster count.
		{Index: restored + 3, Revision: 7, Compacted: 7, DiscardTS: store.At(5, 0)}:              false,
		{Index: restored + 3, Revision: 1, Compacted: 1}:                                         false,
		{Index: restored + many, Revision: 7, Compacted: 7, DiscardTS: store.At(5, 0)}:           true,
		{Index: restored + many, Revision: 8, Compacted: 8, DiscardTS: store.At(restored+50, 0)}: false,
	} {
		if needsRevision(p) != want {
			t.Errorf("%+v: want %v", p, want)
		}
	}
}
