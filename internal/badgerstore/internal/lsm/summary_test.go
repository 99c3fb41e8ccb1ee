package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

const testHeadBytes = 20

func testHead(_, value []byte) []byte { return value[:min(len(value), testHeadBytes)] }

// summarized is a state whose scans soon switch to summaries, and a model of it.
type summarized struct {
	*State
	model store.State
	rng   *rand.Rand
	ts    store.TS
}

func newSummarized(t *testing.T, rng *rand.Rand, free uint64) *summarized {
	t.Helper()
	cfg := config(t.TempDir(), rng)
	cfg.Space.KeepFree, cfg.Space.Free = plenty, func(string) (uint64, error) { return plenty + free, nil }
	cfg.BaseTableBytes, cfg.BaseLevelBytes, cfg.LongScanBytes = 32<<10, 64<<10, 1<<rng.IntN(15)
	s := &summarized{State: open(t, cfg), model: memstore.New(storetest.Bootstrap()).State(), rng: rng, ts: 1}
	s.write(t, 1000)
	ok(t, s.Sync())
	merge(t, s.State)
	return s
}

// key returns a random key. Some are prefixes of others, and a few are frequent.
func (s *summarized) key() []byte {
	return append(fmt.Append(nil, s.rng.IntN(1<<s.rng.IntN(12))), make([]byte, s.rng.IntN(2))...)
}

// write puts and deletes keys. Those that begin with 2 have small values, so some tables have no summary.
func (s *summarized) write(t *testing.T, n int) {
	t.Helper()
	for range n {
		s.ts++
		m := store.Mutation{Key: s.key(), TS: s.ts, Delete: s.rng.IntN(4) == 0}
		if size := s.rng.IntN(600); !m.Delete {
			if m.Key[0] == '2' {
				size /= 10
			}
			m.Value = bytes.Repeat(fmt.Appendf(nil, "<%06d>", s.ts), size)
		}
		ok(t, errors.Join(s.Write([]store.Mutation{m}), s.model.Write([]store.Mutation{m})))
	}
}

// scan compares keys, most heads and some values with the model. It returns how many heads came from summaries.
func (s *summarized) scan(t *testing.T, lower, upper []byte, ts store.TS, meanwhile func()) (verified int) {
	t.Helper()
	var its [2]store.Iterator
	for i, of := range []store.State{s.State, s.model} {
		view, err := of.Read(ts)
		ok(t, err)
		defer view.Close()
		its[i] = view.Scan(lower, upper, false)
		defer its[i].Close()
	}
	got, want := its[0], its[1]
	meanwhile()
	for want.Next() {
		if !got.Next() || !bytes.Equal(got.Key(), want.Key()) {
			t.Fatalf("at %d: key %q is not next: %v", ts, want.Key(), got.Err())
		}
		if s.rng.IntN(4) > 0 {
			head, is := got.(store.HeadIterator).Head(testHeadBytes)
			if (is || head != nil) && !bytes.Equal(head, testHead(nil, want.Value())) {
				t.Fatalf("at %d: key %q has the head %q", ts, want.Key(), head)
			} else if is {
				verified++
			}
		}
		if s.rng.IntN(20) == 0 && (!bytes.Equal(got.Value(), want.Value()) || !bytes.Equal(got.Key(), want.Key())) {
			t.Fatalf("at %d: key %q has a wrong value: %v", ts, want.Key(), got.Err())
		}
	}
	if got.Next() || got.Err() != nil {
		t.Fatalf("at %d: the scan does not end: %v", ts, got.Err())
	}
	return verified
}

func TestSummariesAgainstModel(t *testing.T) {
	testkit.Seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		s := newSummarized(t, rng, plenty)
		if s.scan(t, nil, nil, s.ts, func() {}) == 0 {
			t.Error("no head came from a summary")
		}
		for range 12 {
			s.write(t, rng.IntN(60))
			s.scan(t, s.key(), s.key(), 1+store.TS(rng.Uint64N(uint64(s.ts))), func() {})
			s.scan(t, nil, nil, s.ts, func() { ok(t, s.Flush()) })
		}
		ok(t, s.Sync())
		s.scan(t, nil, nil, s.ts, func() { merge(t, s.State) })
		s.pending.compactor.mu.Lock()
		defer s.pending.compactor.mu.Unlock()
		files, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
		ok(t, err)
		if len(files) != len(allTables(s.db)) {
			t.Errorf("%d files for %d tables: a scan holds merged ones", len(files), len(allTables(s.db)))
		}
	})
}

func TestFlushedTablesHaveSummaries(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes, cfg.LongScanBytes, cfg.Space.Free = 1, 1, func(string) (uint64, error) { return plenty, nil }
	s := &summarized{State: open(t, cfg), model: memstore.New(storetest.Bootstrap()).State(), rng: rand.New(rand.NewPCG(1, 1)), ts: 1}
	for range 3 {
		s.write(t, 500) // more than sstable.SpillBytes
		ok(t, s.Flush())
	}
	if heads := s.scan(t, nil, nil, s.ts, func() {}); heads == 0 || s.db.Levels()[0].NumTables < 3 {
		t.Errorf("%d heads came from the summaries of %d tables", heads, s.db.Levels()[0].NumTables)
	}
	ok(t, s.Scrub(nil))
}

func TestNoSummariesOnANearlyFullDisk(t *testing.T) {
	for free, want := range map[uint64]bool{summaryFreeBytes - 1: false, summaryFreeBytes: true} {
		s := newSummarized(t, rand.New(rand.NewPCG(1, 1)), free)
		if heads := s.scan(t, nil, nil, s.ts, func() {}); heads > 0 != want {
			t.Errorf("with %d bytes free, %d heads came from summaries", free, heads)
		}
	}
}

func TestSizeExcludesSummaries(t *testing.T) {
	size := func(free uint64) (counted, files uint64) {
		s := newSummarized(t, rand.New(rand.NewPCG(1, 1)), free)
		s.pending.compactor.mu.Lock()
		defer s.pending.compactor.mu.Unlock()
		for _, of := range allTables(s.db) {
			files += uint64(of.Size())
		}
		return s.Bytes() - testkit.DiskBytes(t, s.dir, "*.mem"), files
	}
	_, want := size(summaryFreeBytes - 1)
	if got, files := size(plenty); got < want*99/100 || got > want*101/100 || files < want*102/100 {
		t.Errorf("files of %d bytes count as %d, want about %d", files, got, want)
	}
}

func TestCorruptSummaryIsReportedAndNotUsed(t *testing.T) {
	s := newSummarized(t, rand.New(rand.NewPCG(1, 1)), plenty)
	ok(t, s.Scrub(nil))
	truncated := regexp.MustCompile(`><\d{3}\D`) // only a head ends in the middle of a number
	for _, of := range allTables(s.db) {
		for _, at := range truncated.FindAllIndex(of.Data, -1) {
			_, err := of.Fd.WriteAt([]byte{'!'}, int64(at[0]))
			ok(t, err)
		}
	}
	s.scan(t, nil, nil, s.ts, func() {})
	if err := s.Scrub(nil); !errors.Is(err, store.ErrCorrupt) || !strings.Contains(err.Error(), "summary: ") {
		t.Errorf("the scrub returns %v", err)
	}
}
