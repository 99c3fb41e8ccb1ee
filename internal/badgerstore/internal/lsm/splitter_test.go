package lsm

import (
	"bytes"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

// TestHotKey: a merge builds each table in memory, so tables must stay small however long a key's
// history is, even if the input is one oversized table. Reads find every version, and merging
// the key's neighbors does not separate its tombstone from its history.
func TestHotKey(t *testing.T) {
	const tableBytes, last = 16 << 10, 1000
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1
	s, model := open(t, cfg), memstore.New(storetest.Bootstrap())
	before, hot, after := testkit.KeyNumber(0), testkit.KeyNumber(1), testkit.KeyNumber(2)
	write := func(muts ...store.Mutation) {
		ok(t, model.State().Write(muts))
		ok(t, s.Write(muts))
		ok(t, s.Flush())
		merge(t, s)
	}
	compare := func(ts store.TS) {
		t.Helper()
		if got, want := testkit.ShowAll(s, ts), testkit.ShowAll(model.State(), ts); got != want {
			t.Fatalf("at %d:\n%.200q\nwant\n%.200q", ts, got, want)
		}
	}
	muts := []store.Mutation{{Key: before, TS: 2}, {Key: after, TS: 2}}
	for ts := store.TS(2); ts < last; ts++ {
		muts = append(muts, store.Mutation{Key: hot, TS: ts, Value: bytes.Repeat([]byte{byte(ts)}, 500)})
	}
	write(muts...)
	ok(t, s.Close())

	cfg.BaseTableBytes = tableBytes
	s = open(t, cfg)
	write(store.Mutation{Key: hot, TS: last, Delete: true})
	testkit.CheckRuns(t, s)
	for _, table := range s.db.Tables() {
		if table.OnDiskSize > 2*tableBytes {
			t.Fatalf("a table has %d bytes", table.OnDiskSize)
		}
	}
	if n := keysIn(s.db); n > last/10 {
		t.Errorf("the key index is sized for %d keys", n)
	}
	ok(t, s.RebuildIndex())
	for ts := store.TS(2); ts <= last; ts++ {
		compare(ts)
	}

	s.Discard(last)
	write(store.Mutation{Key: before, TS: last + 1})
	compare(last + 1)
	ok(t, s.Reclaim(nil))
	compare(last + 1)
	if n := testkit.CountVersions(t, s); n != 3 {
		t.Errorf("%d versions are left, want 3", n)
	}
}
