package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// TestTables: a large batch becomes one table, which has every version and survives a restart.
func TestTables(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1 << 20
	s := open(t, cfg)
	const keys = 3000
	var muts []store.Mutation
	for ts := store.TS(1); ts <= 3; ts++ {
		for n := range keys {
			muts = append(muts, store.Mutation{Key: fmt.Append(nil, n), Value: bytes.Repeat([]byte{byte(ts)}, 200), TS: 100 * ts, Delete: ts == 2})
		}
	}
	ok(t, s.Write(muts))
	ok(t, s.Flush())
	if l := s.db.Levels()[0]; l.NumTables != 1 {
		t.Errorf("there are %d tables", l.NumTables)
	}
	check := func() {
		t.Helper()
		for at, want := range map[store.TS]string{199: "\x01", 200: "", 299: "", 300: "\x03"} {
			view, err := s.Read(at)
			ok(t, err)
			found := 0
			for it := view.Scan(nil, nil, false); it.Next(); found++ {
				if string(it.Value()[:1]) != want {
					t.Fatalf("%s at %d: %q", it.Key(), at, it.Value())
				}
			}
			if value, err := view.Get([]byte("77")); want == "" != errors.Is(err, store.ErrNotFound) || len(value) > 0 && string(value[:1]) != want {
				t.Errorf("77 at %d: %q, %v", at, value, err)
			}
			if want != "" && found != keys || want == "" && found > 0 {
				t.Errorf("%d keys at %d", found, at)
			}
			view.Close()
		}
	}
	check()
	ok(t, s.Sync())
	ok(t, s.Close())
	s = open(t, cfg)
	check()
}

// TestRotateMemtable: a value in the memtable does not reappear when a merge drops its tombstone.
func TestRotateMemtable(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.NewTables = 1
	cfg.ReadyBytes = 1 << 20
	s := open(t, cfg)
	many := func(ts store.TS) []store.Mutation {
		return []store.Mutation{{Key: []byte("big"), Value: make([]byte, 700<<10), TS: ts}, {Key: []byte("big2"), Value: make([]byte, 700<<10), TS: ts}}
	}
	merged := func() {
		ok(t, s.Flush())
		merge(t, s)
	}
	for ts := store.TS(1); ts < 3; ts++ { // there is a lower level
		ok(t, s.Write(many(ts)))
		merged()
	}
	ok(t, s.Write([]store.Mutation{{Key: []byte("k"), TS: 5}}))
	ok(t, s.Flush())
	ok(t, s.Write(append(many(10), store.Mutation{Key: []byte("k"), TS: 10, Delete: true})))
	s.Discard(10)
	merged()
	ok(t, s.Write(many(11)))
	merged()
	view, err := s.Read(11)
	ok(t, err)
	defer view.Close()
	if _, err := view.Get([]byte("k")); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("a deleted key is back: %v", err)
	}
}

// TestFewAfterMany: under load, the remainder at a checkpoint becomes a table. Sparse writes do not.
func TestFewAfterMany(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1000
	s := open(t, cfg)
	for n, step := range []struct{ bytes, tables int }{{1000, 1}, {1, 2}, {1000, 3}, {1, 4}, {1, 4}, {1, 4}} {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: make([]byte, step.bytes), TS: store.TS(10 + n)}}))
		ok(t, s.Sync())
		if got := len(s.db.Tables()); got != step.tables {
			t.Fatalf("%d tables after write %d, want %d", got, n, step.tables)
		}
	}
}
