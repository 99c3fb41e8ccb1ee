package badgerstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
	"github.com/kvorum/kvorum/libs/core/store/storetest"
)

// TestConcurrentUse runs reads beside writes, syncs, merges, Reclaim and a rebuild of the key index.
// It is most useful under the race detector.
func TestConcurrentUse(t *testing.T) {
	seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		cfg := config(t.TempDir(), rng)
		cfg.tune.state = shape{baseTableBytes: 4 << 10, baseLevelBytes: 4 << 10, blockBytes: 512, newTables: 1, readyBytes: 1 << 10}
		s, model := open(t, cfg), memstore.New(storetest.Bootstrap())
		for index := uint64(2); index < 20; index++ {
			before := store.EndOf(index - 1)
			want := showAll(model, before)
			s.State().Discard(before)
			read := func() error {
				for range 5 {
					if got, want := differ(showAll(s, before), want); got != want {
						return fmt.Errorf("at %d:\n%.300s\nwant\n%.300s", before, got, want)
					}
				}
				return nil
			}
			write := func() (err error) {
				for _, n := range rng.Perm(keys) {
					muts := []store.Mutation{{Key: keyNumber(n), TS: store.At(index, 0) + store.TS(n), Value: fmt.Appendf(nil, "%50d", index), Delete: rng.IntN(3) == 0}}
					err = errors.Join(err, model.State().Write(muts), s.State().Write(muts))
				}
				return errors.Join(err, read())
			}
			maintain := []func() error{s.state.placeAll, s.State().Sync, func() error { return s.Reclaim(nil) }}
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

// TestStallEndsWithMerger: a writer that waits for room in level 0 gets an error when the merge that
// it waits for finds corruption.
func TestStallEndsWithMerger(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.state = shape{newTables: 1, readyBytes: 1}
	s := open(t, cfg)
	ts, needle := store.TS(1), []byte("needle")
	write := func() error {
		ts++
		return errors.Join(s.State().Write([]store.Mutation{{Key: []byte("k"), Value: needle, TS: ts}}), s.state.settle())
	}
	m := s.state.pending.merger
	m.mu.Lock()
	ok(t, write())
	flipIn(t, onlyFile(t, s.state.dir, "*.sst"), needle)
	for m.hasRoom(0) {
		ok(t, write())
	}
	go m.mu.Unlock()
	if err := errors.Join(write(), write()); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("got %v, want corruption", err)
	}
}
