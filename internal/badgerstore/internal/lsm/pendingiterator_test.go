package lsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

// TestScanOfPendingWrites: a scan gives the same result whether versions are in Badger, being
// flushed or buffered, also if they move during the scan.
func TestScanOfPendingWrites(t *testing.T) {
	testkit.Seeds(t, []uint64{1}, func(t *testing.T, rng *rand.Rand) {
		s, model := open(t, config(t.TempDir(), rng)), memstore.New(storetest.Bootstrap()).State()
		p, ts := s.pending, store.TS(10)
		key := func() []byte { return testkit.KeyNumber(rng.IntN(testkit.Keys)) }
		write := func() {
			for range rng.IntN(testkit.Keys) {
				ts++
				muts := []store.Mutation{{Key: key(), Value: fmt.Append(nil, ts), TS: ts, Delete: rng.IntN(3) == 0}}
				ok(t, model.Write(muts))
				ok(t, s.Write(muts))
			}
		}
		scan := func(meanwhile func()) {
			at, lower, upper, reverse := ts-min(ts-1, store.TS(rng.IntN(2*testkit.Keys))), key(), key(), rng.IntN(2) == 0
			if rng.IntN(3) == 0 {
				lower, upper = nil, nil
			}
			want := scanned(t, model, at, lower, upper, reverse, func() {})
			if got := scanned(t, s, at, lower, upper, reverse, meanwhile); !slices.Equal(got, want) {
				t.Fatalf("[%q, %q) at %d, reverse %v:\n%q\nwant\n%q", lower, upper, at, reverse, got, want)
			}
		}
		for range 50 {
			write()
			scan(func() {})
			write()
			p.old, p.young = p.young, p.old // a flush begins
			write()
			for range 10 {
				scan(func() {})
			}
			scan(func() {
				if len(p.old.list) > 0 {
					ok(t, p.ingest(s.db, noPause))
					p.old.reset()
				}
				ok(t, s.Flush())
				write()
			})
		}
	})
}

// scanned returns the result of a scan, and calls meanwhile after opening it.
func scanned(t *testing.T, s store.State, ts store.TS, lower, upper []byte, reverse bool, meanwhile func()) (found []string) {
	t.Helper()
	view, err := s.Read(ts)
	ok(t, err)
	defer view.Close()
	it := view.Scan(lower, upper, reverse)
	defer it.Close()
	for meanwhile(); it.Next(); {
		found = append(found, fmt.Sprintf("%s=%s", it.Key(), it.Value()))
	}
	ok(t, it.Err())
	return found
}

// TestScanOfRepeatedWrites: a rewritten version replaces the sorted one, and an out-of-order write
// does not hide a newer version in Badger.
func TestScanOfRepeatedWrites(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	write := func(value string, ts store.TS, want string) {
		t.Helper()
		s.pending.add([]store.Mutation{{Key: []byte("k"), Value: []byte(value), TS: ts}})
		if got := scanned(t, s, 30, nil, nil, false, func() {}); !slices.Equal(got, []string{want}) {
			t.Errorf("after %q: %q, want %s", value, got, want)
		}
	}
	write("first", 20, "k=first")
	write("again", 20, "k=again")
	ok(t, s.Flush())
	write("late", 10, "k=again")
}

// A scan that ends at a buffered key does not pay for the tombstones behind it.
func TestScanStopsAtPendingWrite(t *testing.T) {
	const keys = 1000
	s := open(t, config(t.TempDir(), nil))
	key := func(n int) []byte { return fmt.Appendf(nil, "%04d", n) }
	for ts := range store.TS(2) {
		for n := range keys {
			ok(t, s.Write([]store.Mutation{{Key: key(n), TS: 1 + ts, Delete: true}}))
		}
		if ts == 0 {
			ok(t, s.Flush())
		}
	}
	p := s.pending
	p.old, p.young = p.young, p.old // a flush begins
	defer p.old.reset()
	ok(t, s.Write([]store.Mutation{{Key: key(1), TS: 3}, {Key: key(keys - 2), TS: 3}}))
	view, err := s.Read(3)
	ok(t, err)
	defer view.Close()
	for _, reverse := range []bool{false, true} {
		it := view.Scan(nil, nil, reverse).(countingIterator)
		if found := it.Next(); !found || it.Visited() > 10 {
			t.Errorf("reverse %v: %v after %d visits", reverse, found, it.Visited())
		}
		it.Close()
	}
}
