package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestMerges: each level has a key in only one table, and no table overlaps many of the next level.
// In the end, exactly the readable versions remain.
func TestMerges(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 64 << 10, BaseLevelBytes: 512 << 10, NewTables: 4, ReadyBytes: 1 << 10}
	s := open(t, cfg)
	const keys, rounds, floor = 3000, 30, 20
	written := map[string][]store.Mutation{} // the oldest first
	deepest := 0
	for round := range rounds {
		var muts []store.Mutation
		for range 1000 {
			m := store.Mutation{Key: fmt.Appendf(nil, "%04d", rng.IntN(keys)), TS: store.At(uint64(2+round), 0), Delete: rng.IntN(3) == 0}
			if of := written[string(m.Key)]; len(of) > 0 && of[len(of)-1].TS == m.TS {
				continue
			}
			if !m.Delete {
				m.Value = bytes.Repeat([]byte{byte(round)}, rng.IntN(800))
			}
			written[string(m.Key)] = append(written[string(m.Key)], m)
			muts = append(muts, m)
		}
		ok(t, s.Write(muts))
		ok(t, s.Flush())
		if round == floor {
			s.Discard(store.At(2+floor, 0))
		}
		for level := range 6 {
			if rng.IntN(3) == 0 {
				pick := []tablePicker{oldestTable, leastOverlappingTable}[round%2]
				ok(t, s.pending.compactor.mergePicked(level, 0, pick))
			}
		}
		deepest = max(deepest, checkLevels(t, s))
	}
	if deepest < 2 {
		t.Errorf("tables were in %d levels at once, besides the first", deepest)
	}
	ok(t, s.Reclaim(nil))

	want := 0
	for _, of := range written {
		for i, m := range of {
			if last := i == len(of)-1 || of[i+1].TS > store.At(2+floor, 0); m.TS > store.At(2+floor, 0) || last && !m.Delete {
				want++
			}
		}
	}
	if got := testkit.CountVersions(t, s); got != want {
		t.Errorf("%d versions are left, not %d", got, want)
	}
}

// checkLevels returns how many levels below level 0 have tables.
func checkLevels(t *testing.T, s *State) (used int) {
	t.Helper()
	db := s.db
	for level := 1; level < len(db.Levels()); level++ {
		tables := badgerx.Tables(db, level)
		for i, of := range tables {
			if i > 0 && bytes.Compare(y.ParseKey(tables[i-1].Biggest()), y.ParseKey(of.Smallest())) >= 0 {
				t.Fatalf("two tables of level %d have the key %q", level, y.ParseKey(of.Smallest()))
			}
			if level+1 < len(db.Levels()) {
				if n := len(rangeOf(tables[i : i+1]).overlapped(badgerx.Tables(db, level+1))); n > overlapMax+1 {
					t.Fatalf("a table of level %d overlaps %d of the next one", level, n)
				}
			}
		}
		used += min(len(tables), 1)
	}
	return used
}

// TestMergeOfRepeatedWrites: of a version that was written several times, the last write wins.
func TestMergeOfRepeatedWrites(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1
	s := open(t, cfg)
	for _, value := range []string{"first", "then", "last"} {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: []byte(value), TS: 5}}))
		ok(t, s.Flush())
	}
	ok(t, s.pending.compactor.merge(0, 0))
	view, err := s.Read(5)
	ok(t, err)
	defer view.Close()
	if got, err := view.Get([]byte("k")); err != nil || string(got) != "last" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestMergeFindsDamage: a flipped bit does not get a valid checksum in a new table.
func TestMergeFindsDamage(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1
	s := open(t, cfg)
	needle := []byte("needle")
	ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: needle, TS: 5}}))
	ok(t, s.Flush())
	tables, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	ok(t, err)
	testkit.FlipIn(t, tables[0], needle)
	if err := s.pending.compactor.merge(0, 0); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("merged: %v", err)
	}
	if n := s.db.Levels()[0].NumTables; n != 1 {
		t.Errorf("%d tables are where the damaged one was", n)
	}
}
