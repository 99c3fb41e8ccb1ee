package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/libs/core/store"
)

// A state that was filled is as if all had been written the usual way, also where so much is
// written beside the sorted keys that the rest of them goes that way.
func TestFiller(t *testing.T) {
	for name, besideBytes := range map[string]int{"little beside": 10, "much beside": 200_000} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(5, 5))
			cfg := config(t.TempDir(), nil)
			cfg.tune.hashed = 1
			s := open(t, cfg)
			f, err := s.Fill()
			ok(t, err)
			var want []store.Mutation
			for n := range 150 {
				ts := store.EndOf(uint64(1 + n))
				var sorted, beside []store.Mutation
				for i := range 100 {
					sorted = append(sorted, store.Mutation{Key: fmt.Appendf(nil, "k%05d/%d", n, i+100), Value: make([]byte, rng.IntN(500)), TS: ts})
				}
				beside = append(beside, store.Mutation{Key: fmt.Appendf(nil, "b%d", rng.IntN(50)), Value: make([]byte, besideBytes), TS: ts})
				ok(t, f.Write(sorted))
				ok(t, s.State().Write(beside))
				want = append(append(want, sorted...), beside...)
			}
			if beside := f.next == nil; beside != (besideBytes > 10) {
				t.Errorf("the filler has become a usual writer: %v", beside)
			}
			ok(t, f.Close())
			ok(t, s.State().Sync())
			for range 2 {
				for _, m := range want {
					view, err := s.State().Read(m.TS)
					ok(t, err)
					if got, err := view.Get(m.Key); err != nil || !bytes.Equal(got, m.Value) {
						t.Fatalf("%s at %d has %d bytes, not %d: %v", m.Key, m.TS, len(got), len(m.Value), err)
					}
					view.Close()
				}
				view, err := s.State().Read(store.EndOf(1000))
				ok(t, err)
				versions := 0
				ok(t, view.Versions(func(store.Mutation) error { versions++; return nil }))
				if view.Close(); versions != len(want) {
					t.Fatalf("%d versions, not %d", versions, len(want))
				}
				ok(t, s.Close())
				s = open(t, cfg)
			}
		})
	}
}

// What is not in order is refused, and a store closes whatever was not finished.
func TestFillerIsLeft(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	f, err := s.Fill()
	ok(t, err)
	one := []store.Mutation{{Key: []byte("k"), TS: 5}}
	ok(t, f.Write(one))
	if f.Write(one) == nil {
		t.Error("a key that was there already was taken")
	}
	ok(t, s.Close())
}

// On a full disk, filling ends with an error, and leaves no tables behind.
func TestFillerWithoutSpace(t *testing.T) {
	for name, end := range map[string]func(f *Filler, s *Store) error{
		"closed":    func(f *Filler, _ *Store) error { return f.Close() },
		"abandoned": func(_ *Filler, s *Store) error { return s.state.writable() },
	} {
		t.Run(name, func(t *testing.T) {
			var full atomic.Bool
			cfg := config(t.TempDir(), nil)
			cfg.tune.free = freeUntil(&full)
			s := open(t, cfg)
			f, err := s.Fill()
			ok(t, err)
			for n := 0; err == nil; n++ {
				full.Store(len(sstables(t, s)) > 1)
				err = f.Write([]store.Mutation{{Key: fmt.Appendf(nil, "%08d", n), Value: make([]byte, 500), TS: 5}})
			}
			if end := end(f, s); !errors.Is(err, ErrNoSpace) || !errors.Is(end, ErrNoSpace) {
				t.Errorf("the writer is told %v, and then %v", err, end)
			}
			_ = s.Close()
			if left := sstables(t, s); len(left) > 0 {
				t.Errorf("there are still %v", left)
			}
		})
	}
}

func sstables(t *testing.T, s *Store) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(s.state.dir, "*.sst"))
	ok(t, err)
	return names
}

// freeUntil is a disk with much space, and none once it is full.
func freeUntil(full *atomic.Bool) func(string) (uint64, error) {
	return func(string) (uint64, error) {
		if full.Load() {
			return 0, nil
		}
		return 1 << 40, nil
	}
}
