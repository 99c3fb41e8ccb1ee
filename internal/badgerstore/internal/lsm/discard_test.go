package lsm

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestDiscardDropsVersions merges the tables of a state: what Discard permits
// goes away, and what an open view reads stays.
func TestDiscardDropsVersions(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.NewTables = 1
	s := open(t, cfg)
	const versions = 10
	for ts := store.TS(1); ts <= versions; ts++ {
		m := store.Mutation{Key: []byte("k"), Value: fmt.Appendf(nil, "at %d", ts), TS: 1000 * ts}
		ok(t, s.Write([]store.Mutation{m, {Key: []byte("gone"), TS: 1000 * ts, Delete: ts == versions}}))
	}
	held, err := s.Read(3500)
	ok(t, err)
	s.Discard(1000 * versions)
	compactTo(t, s, 2*(versions-2)) // those from 3 on
	if got, err := held.Get([]byte("k")); err != nil || string(got) != "at 3" {
		t.Fatalf("k in a held view: %q, %v", got, err)
	}
	held.Close()
	compactTo(t, s, 1) // the newest of k
}

// compactTo merges tables until only so many versions are left.
func compactTo(t *testing.T, s *State, want int) {
	t.Helper()
	got := 0
	for range 12 {
		flushTwice(t, s)
		merge(t, s)
		got = testkit.CountVersions(t, s)
		if got == want {
			return
		}
		s.Discard(0) // It never goes back, and is done with every checkpoint.
	}
	t.Fatalf("%d versions are left, want %d", got, want)
}

// flushTwice makes as many new tables as are merged where NewTables is 1.
func flushTwice(t *testing.T, s *State) {
	t.Helper()
	for range 2 {
		ok(t, s.Flush())
		ok(t, s.flushSentinels())
	}
}
