package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
)

func putAndRangeAt(t *testing.T, revision int64) *command.Command {
	const txn = `txn { success { put { key: "a" } } success { range { key: "k" range_end: "l" limit: 1 revision: %d } } }`
	return parse(t, fmt.Sprintf(txn, revision), &command.Command{})
}

// The cache of live keys lacks a batch's own deletes, so a long batch must not pass them again for each revision.
func TestExpensiveReadsEndBatch(t *testing.T) {
	const keys = 1000
	f, cost := deferringFixture(t, 6)
	f.limits.large.entryChanges = keys
	f.putMany(keys, "k%04d", nil, 0)
	p := f.Published()
	entries := []Entry{{Index: p.Index + 1, Term: 1, Commands: []*command.Command{deleteCommand("k", "l")}}}
	for i := range 200 {
		entries = append(entries, Entry{Index: p.Index + 2 + uint64(i), Term: 1, Commands: []*command.Command{putAndRangeAt(t, p.Revision+1+int64(i))}})
	}
	cost.keys = 0
	_, err := f.Apply(entries)
	must(t, err)
	if cost.keys > 2*batchChangesMax {
		t.Errorf("%d steps in the store", cost.keys)
	}
}

// After a restart, the segments of earlier revisions are only in the store.
func TestTransactionsCountOldRevisionOnce(t *testing.T) {
	f, cost := deferringFixture(t, 6)
	f.limits.segmentKeys = 4
	f.putMany(1000, "k%04d", nil, 0)
	p := f.Published()
	var err error
	f.Machine, err = open(cost, p.Index, f.limits)
	must(t, err)
	for range 2 {
		cost.keys = 0
		if got := shownResults(f.applyTimed(putAndRangeAt(t, p.Revision-1)).Response); got[1] != "999 [k0000]" {
			t.Fatalf("got %q", got)
		}
	}
	if cost.keys > 20 {
		t.Errorf("%d steps in the store", cost.keys)
	}
}
