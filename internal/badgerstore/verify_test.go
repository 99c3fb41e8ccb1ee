package badgerstore

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// large is a directory whose state has a table that Open leaves to Scrub: the
// needle is in the first of its blocks.
func large(t *testing.T) (cfg Config, table string, needle []byte) {
	t.Helper()
	cfg = config(t.TempDir(), nil)
	s := open(t, cfg)
	needle = []byte("this is the value to find")
	muts := []store.Mutation{{Key: []byte("a"), Value: needle, TS: 2048}}
	for i := range byte(100) {
		muts = append(muts, store.Mutation{Key: []byte{'b', i}, Value: bytes.Repeat([]byte{i}, 1000), TS: 2048})
	}
	ok(t, s.State().Write(muts))
	ok(t, s.Close())
	cfg.tune.atOnceBytes = 1
	return cfg, testkit.OnlyFile(t, cfg.Dir, "state-1/*.sst"), needle
}

// What Open leaves unverified, a Scrub finds. Should processes end again and again before
// that, then Open does: it may be the damage that ends them.
func TestVerifiedLater(t *testing.T) {
	cfg, table, needle := large(t)
	testkit.FlipIn(t, table, needle)
	for range sstable.UnfinishedMost + 1 {
		s := open(t, cfg)
		if !s.Unverified() {
			t.Fatal("all was verified")
		}
		if err := s.Scrub(nil); !errors.Is(err, store.ErrCorrupt) || !s.Unverified() {
			t.Fatalf("Scrub: %v", err)
		}
		cfg.Dir = testkit.Image(t, cfg.Dir)
		ok(t, s.Close())
	}
	if _, err := Open(cfg); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("Open after processes that did not finish: %v", err)
	}
}

// After processes that were closed, or finished, the next Open leaves it to Scrub again.
func TestVerifiedOnce(t *testing.T) {
	cfg, _, _ := large(t)
	for range sstable.UnfinishedMost + 2 {
		s := open(t, cfg)
		if !s.Unverified() {
			t.Fatal("all was verified")
		}
		ok(t, s.Close())
	}
	for range sstable.UnfinishedMost + 2 {
		s := open(t, cfg)
		ok(t, s.Scrub(nil))
		if s.Unverified() {
			t.Fatal("unverified after a scrub")
		}
		cfg.Dir = testkit.Image(t, cfg.Dir)
		ok(t, s.Close())
	}
}

// Open itself finds what would end the process when Badger opens a table, and
// a table that is cut off or missing.
func TestVerifiedByOpen(t *testing.T) {
	for name, damage := range map[string]func(path string, size int64) error{
		"the last block": func(path string, size int64) error {
			// Numbers of entries and offsets are before the index.
			raw, err := os.ReadFile(path)
			at := bytes.LastIndex(raw, bytes.Repeat([]byte{99}, 1000)) + 1001
			raw[at] ^= 0x40
			return errors.Join(err, os.WriteFile(path, raw, 0o600))
		},
		"the index": func(path string, size int64) error {
			raw, err := os.ReadFile(path)
			raw[size-200] ^= 1
			return errors.Join(err, os.WriteFile(path, raw, 0o600))
		},
		"cut off": func(path string, size int64) error { return os.Truncate(path, size/2) },
		"missing": func(path string, size int64) error { return os.Remove(path) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg, table, _ := large(t)
			info, err := os.Stat(table)
			ok(t, err)
			ok(t, damage(table, info.Size()))
			if s, err := Open(cfg); !errors.Is(err, store.ErrCorrupt) {
				if err == nil {
					s.Close()
				}
				t.Errorf("Open: %v", err)
			}
		})
	}
}
