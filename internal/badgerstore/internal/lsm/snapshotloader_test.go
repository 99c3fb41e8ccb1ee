package lsm

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

const snapshotTS = 200

// snapshotOf returns a state with a few hot keys, and its versions as Badger sends them.
func snapshotOf(t *testing.T, rng *rand.Rand) (model store.State, versions []store.Mutation) {
	model = memstore.New(storetest.Bootstrap()).State()
	sender := open(t, config(t.TempDir(), nil))
	for ts := store.TS(2); ts <= snapshotTS; ts++ {
		var muts []store.Mutation
		for _, n := range []int{0, 1 + rng.IntN(98), 100, 101, 102 + rng.IntN(98), 200} {
			muts = append(muts, store.Mutation{Key: testkit.KeyNumber(n), TS: ts, Value: bytes.Repeat([]byte{byte(ts)}, rng.IntN(500)), Delete: rng.IntN(5) == 0})
		}
		ok(t, errors.Join(model.Write(muts), sender.Write(muts)))
	}
	view, err := sender.Read(snapshotTS)
	ok(t, err)
	defer view.Close()
	ok(t, view.Versions(func(m store.Mutation) error {
		m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
		versions = append(versions, m)
		return nil
	}))
	return model, versions
}

// A snapshot goes directly to small tables of the last level. In another order, it gives the same state.
func TestLoadSnapshot(t *testing.T) {
	const tableBytes = 16 << 10
	rng := rand.New(rand.NewPCG(4, 6))
	model, sorted := snapshotOf(t, rng)
	middle := slices.IndexFunc(sorted, func(m store.Mutation) bool { return bytes.Equal(m.Key, testkit.KeyNumber(100)) })
	for name, versions := range map[string][]store.Mutation{"sorted": sorted, "unsorted": slices.Concat(sorted[middle:], sorted[:middle])} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			cfg.BaseTableBytes = tableBytes
			s := open(t, cfg)
			l := s.LoadSnapshot()
			for batch := range slices.Chunk(versions, 70) {
				ok(t, l.Write(batch))
			}
			ok(t, l.Finish())
			if name == "sorted" {
				testkit.CheckRuns(t, s)
				for _, table := range s.db.Tables() {
					if table.Level != s.db.Opts().MaxLevels-1 || table.OnDiskSize > 2*tableBytes {
						t.Errorf("a table of %d bytes in level %d", table.OnDiskSize, table.Level)
					}
				}
				if n := len(s.db.Tables()); n < 10 {
					t.Errorf("only %d tables", n)
				}
			}
			for range 2 {
				for ts := store.TS(2); ts <= snapshotTS; ts += 9 {
					if got, want := testkit.ShowAll(s, ts), testkit.ShowAll(model, ts); got != want {
						t.Fatalf("at %d:\n%.200q\nwant\n%.200q", ts, got, want)
					}
				}
				if n := testkit.CountVersions(t, s); n != len(versions) {
					t.Fatalf("%d versions, want %d", n, len(versions))
				}
				ok(t, s.Close())
				s = open(t, cfg)
			}
		})
	}
}

// A table that differs from what was written fails the load.
func TestLoadSnapshotVerifiesTables(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	l := s.LoadSnapshot()
	verify, value := l.bulk.verify, bytes.Repeat([]byte("v"), 1000)
	l.bulk.verify = func(made *table.Table) error {
		made.Data[bytes.Index(made.Data, value)]++
		return verify(made)
	}
	ok(t, l.Write([]store.Mutation{{Key: []byte("k"), Value: value, TS: 2}}))
	if err := l.Finish(); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}
