package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// A bulk load gives the same state as ordinary writes, also if other writes force it to fall back.
func TestBulkLoad(t *testing.T) {
	for name, besideBytes := range map[string]int{"little beside": 10, "much beside": 200_000} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(5, 5))
			cfg := config(t.TempDir(), nil)
			cfg.HashMask = 1
			s := open(t, cfg)
			f := s.BulkLoad()
			var want []store.Mutation
			for n := range 150 {
				ts := store.EndOf(uint64(1 + n))
				var sorted, beside []store.Mutation
				for i := range 100 {
					sorted = append(sorted, store.Mutation{Key: fmt.Appendf(nil, "k%05d/%d", n, i+100), Value: make([]byte, rng.IntN(500)), TS: ts})
				}
				beside = append(beside, store.Mutation{Key: fmt.Appendf(nil, "b%d", rng.IntN(50)), Value: make([]byte, besideBytes), TS: ts})
				ok(t, f.Write(sorted))
				ok(t, s.Write(beside))
				want = append(append(want, sorted...), beside...)
			}
			if beside := f.next == nil; beside != (besideBytes > 10) {
				t.Errorf("the loader fell back to State.Write: %v", beside)
			}
			ok(t, f.Close())
			ok(t, s.Sync())
			for range 2 {
				for _, m := range want {
					view, err := s.Read(m.TS)
					ok(t, err)
					if got, err := view.Get(m.Key); err != nil || !bytes.Equal(got, m.Value) {
						t.Fatalf("%s at %d has %d bytes, not %d: %v", m.Key, m.TS, len(got), len(m.Value), err)
					}
					view.Close()
				}
				view, err := s.Read(store.EndOf(1000))
				ok(t, err)
				versions := 0
				ok(t, view.Versions(func(store.Mutation) error { versions++; return nil }))
				view.Close()
				if versions != len(want) {
					t.Fatalf("%d versions, not %d", versions, len(want))
				}
				ok(t, s.Close())
				s = open(t, cfg)
			}
		})
	}
}

// Unsorted keys are refused, and a state can be closed during a bulk load.
func TestBulkLoadIsAbandoned(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	f := s.BulkLoad()
	one := []store.Mutation{{Key: []byte("k"), TS: 5}}
	ok(t, f.Write(one))
	if f.Write(one) == nil {
		t.Error("a key that was there already was taken")
	}
	ok(t, s.Close())
}

// On a full disk, a bulk load fails and leaves no tables.
func TestBulkLoadWithoutSpace(t *testing.T) {
	for name, end := range map[string]func(f *BulkLoader, s *State) error{
		"closed":    func(f *BulkLoader, _ *State) error { return f.Close() },
		"abandoned": func(_ *BulkLoader, s *State) error { return s.writable() },
	} {
		t.Run(name, func(t *testing.T) {
			var full atomic.Bool
			cfg := config(t.TempDir(), nil)
			cfg.Space.Free = testkit.FreeUntil(&full)
			s := open(t, cfg)
			f := s.BulkLoad()
			var err error
			for n := 0; err == nil; n++ {
				full.Store(len(sstables(t, s)) > 1)
				err = f.Write([]store.Mutation{{Key: fmt.Appendf(nil, "%08d", n), Value: make([]byte, 500), TS: 5}})
			}
			if end := end(f, s); !errors.Is(err, datadir.ErrNoSpace) || !errors.Is(end, datadir.ErrNoSpace) {
				t.Errorf("the writer is told %v, and then %v", err, end)
			}
			_ = s.Close()
			if left := sstables(t, s); len(left) > 0 {
				t.Errorf("there are still %v", left)
			}
		})
	}
}

func sstables(t *testing.T, s *State) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	ok(t, err)
	return names
}

// A state that is all in the last level needs no space for a copy of itself: new tables are merged into the
// level above. Otherwise a node that has joined would refuse writes on a disk that is half full.
func TestMergingBytesAfterBulkLoad(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 32 << 10, BaseLevelBytes: 1 << 20}
	s := open(t, cfg)
	empty, loader := s.MergingBytes(), s.BulkLoad()
	for n := range 400 {
		ok(t, loader.Write([]store.Mutation{{Key: fmt.Appendf(nil, "k%03d", n), Value: make([]byte, 10_000), TS: 1}}))
	}
	ok(t, loader.Close())
	if got := s.MergingBytes() - empty; got != uint64(cfg.BaseLevelBytes) {
		t.Errorf("merges need %d more bytes, want %d", got, cfg.BaseLevelBytes)
	}
}
