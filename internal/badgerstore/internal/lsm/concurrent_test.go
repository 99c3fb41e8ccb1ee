package lsm

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

// TestConcurrentUse runs reads beside writes, syncs, merges, Reclaim and a rebuild of the key index.
// It is most useful under the race detector.
func TestConcurrentUse(t *testing.T) {
	testkit.Seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		cfg := config(t.TempDir(), rng)
		cfg.Shape = Shape{BaseTableBytes: 4 << 10, BaseLevelBytes: 4 << 10, BlockBytes: 512, NewTables: 1, ReadyBytes: 1 << 10, HashMask: cfg.HashMask}
		s, model := open(t, cfg), memstore.New(storetest.Bootstrap())
		for index := uint64(2); index < 20; index++ {
			before := store.EndOf(index - 1)
			want := testkit.ShowAll(model.State(), before)
			s.Discard(before)
			read := func() error {
				for range 5 {
					if got, want := testkit.Differ(testkit.ShowAll(s, before), want); got != want {
						return fmt.Errorf("at %d:\n%.300s\nwant\n%.300s", before, got, want)
					}
				}
				return nil
			}
			write := func() (err error) {
				for _, n := range rng.Perm(testkit.Keys) {
					muts := []store.Mutation{{Key: testkit.KeyNumber(n), TS: store.At(index, 0) + store.TS(n), Value: fmt.Appendf(nil, "%50d", index), Delete: rng.IntN(3) == 0}}
					err = errors.Join(err, model.State().Write(muts), s.Write(muts))
				}
				return errors.Join(err, read())
			}
			maintain := []func() error{s.RebuildIndex, s.Sync, func() error { return s.Reclaim(nil) }}
			var wg sync.WaitGroup
			for _, do := range []func() error{read, read, write, maintain[index%3], maintain[(index+1)%3]} {
				wg.Go(func() {
					if err := do(); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
	})
}

// TestStallEndsWithCompactor: a writer that waits for room in level 0 gets an error when the merge that
// it waits for finds corruption.
func TestStallEndsWithCompactor(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{NewTables: 1, ReadyBytes: 1}
	s := open(t, cfg)
	ts, needle := store.TS(1), []byte("needle")
	write := func() error {
		ts++
		return errors.Join(s.Write([]store.Mutation{{Key: []byte("k"), Value: needle, TS: ts}}), s.Flush())
	}
	m := s.pending.compactor
	m.mu.Lock()
	ok(t, write())
	testkit.FlipIn(t, testkit.OnlyFile(t, s.dir, "*.sst"), needle)
	for m.hasRoom(0) {
		ok(t, write())
	}
	go m.mu.Unlock()
	if err := errors.Join(write(), write()); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("got %v, want corruption", err)
	}
}
