package badgerstore

import (
	"bytes"
	"errors"
	"io"
	"math"
	"testing"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
	"github.com/kvorum/kvorum/libs/core/store/storetest"
)

// TestHotKey: a merge builds each table in memory, so tables must stay small however long a key's
// history is, even if the input is one oversized table. Reads find every version, and merging
// the key's neighbors does not separate its tombstone from its history.
func TestHotKey(t *testing.T) {
	const tableBytes, last = 16 << 10, 1000
	cfg := config(t.TempDir(), nil)
	cfg.tune.state.readyBytes = 1
	s, model := open(t, cfg), memstore.New(storetest.Bootstrap())
	before, hot, after := keyNumber(0), keyNumber(1), keyNumber(2)
	write := func(muts ...store.Mutation) {
		ok(t, model.State().Write(muts))
		ok(t, s.State().Write(muts))
		ok(t, s.state.settle())
		merge(t, s)
	}
	compare := func(ts store.TS) {
		t.Helper()
		if got, want := showAll(s, ts), showAll(model, ts); got != want {
			t.Fatalf("at %d:\n%.200q\nwant\n%.200q", ts, got, want)
		}
	}
	muts := []store.Mutation{{Key: before, TS: 2}, {Key: after, TS: 2}}
	for ts := store.TS(2); ts < last; ts++ {
		muts = append(muts, store.Mutation{Key: hot, TS: ts, Value: bytes.Repeat([]byte{byte(ts)}, 500)})
	}
	write(muts...)
	ok(t, s.Close())

	cfg.tune.state.baseTableBytes = tableBytes
	s = open(t, cfg)
	write(store.Mutation{Key: hot, TS: last, Delete: true})
	checkRuns(t, s)
	for _, table := range s.state.db.Tables() {
		if table.OnDiskSize > 2*tableBytes {
			t.Fatalf("a table has %d bytes", table.OnDiskSize)
		}
	}
	if n := keysIn(s.state.db); n > last/10 {
		t.Errorf("the key index is sized for %d keys", n)
	}
	ok(t, s.state.placeAll())
	for ts := store.TS(2); ts <= last; ts++ {
		compare(ts)
	}

	s.State().Discard(last)
	write(store.Mutation{Key: before, TS: last + 1})
	compare(last + 1)
	ok(t, s.Reclaim(nil))
	compare(last + 1)
	if n := countVersions(t, s); n != 3 {
		t.Errorf("%d versions are left, want 3", n)
	}
}

// checkRuns checks that tables of a level that share a key contain no other key.
func checkRuns(t *testing.T, s *Store) {
	t.Helper()
	for level := 1; level < len(s.state.db.Levels()); level++ {
		tables := tablesAt(s.state.db, level)
		for i := 1; i < len(tables); i++ {
			a, b := tables[i-1], tables[i]
			if y.SameKey(a.Biggest(), b.Smallest()) && !y.SameKey(a.Smallest(), b.Biggest()) {
				t.Fatalf("level %d: key %q is split over tables with other keys", level, y.ParseKey(a.Biggest()))
			}
		}
	}
}

func TestTableOffsetsDoNotWrap(t *testing.T) {
	b := newBuilder(newOptions(Config{}).badger(""), spillBytes)
	b.spilled = math.MaxUint32 - 10
	addTo(b, &store.Mutation{Key: []byte("k"), TS: 2}, nil)
	if err := b.end(io.Discard); !errors.Is(err, errTableTooLarge) {
		t.Errorf("got %v, want %v", err, errTableTooLarge)
	}
}
