package lsm

import (
	"bytes"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

var ok = must.OK

// testConfig is a directory with the options to open it.
type testConfig struct {
	Dir string
	Options
}

// config returns the defaults, or with rng random values of what must not affect results.
func config(dir string, rng *rand.Rand) testConfig {
	cfg := testConfig{dir, Options{
		Logger:       slog.New(slog.DiscardHandler),
		Verification: sstable.NewVerification(dir, math.MaxInt64),
		Space:        &datadir.Space{Dir: dir, Free: datadir.FreeBytes},
		Head:         testHead,
	}}
	if rng != nil {
		cfg.Shape = Shape{NewTables: 1 + 4*rng.IntN(2), ReadyBytes: 1 << rng.IntN(21), BlockBytes: 1 << (12 + rng.IntN(7)), HashMask: 1 | rng.Uint64()&rng.Uint64()&rng.Uint64()}
		cfg.LongScanBytes = 1 << rng.IntN(20)
	}
	return cfg
}

func open(t testing.TB, cfg testConfig) *State {
	t.Helper()
	s, err := Open(cfg.Dir, cfg.Options)
	ok(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// merge merges all tables into the last level, which drops discarded versions.
func merge(t *testing.T, s *State) {
	t.Helper()
	ok(t, s.MergeDown(s.inBackground))
}

// Bytes finds the memtable's file by its number, also after a rotation.
func TestBytesIncludeTheMemtable(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	for ts := store.TS(2); ts < 4; ts++ {
		ok(t, s.pending.rotateMemtable())
		before := s.Bytes()
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: bytes.Repeat([]byte("v"), 512<<10), TS: ts}}))
		ok(t, s.Sync())
		if got := testkit.DiskBytes(t, s.dir, "*.mem"); s.BufferedBytes() > 0 || s.Bytes() < got || s.Bytes() < before {
			t.Errorf("%d bytes with a memtable of %d, and %d before", s.Bytes(), got, before)
		}
	}
}
