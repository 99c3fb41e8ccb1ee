package lsm

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// TestKeyIndex: the index knows the newest version of most keys, and the absence of most others.
func TestKeyIndex(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1 << 20
	s := open(t, cfg)
	const keys = 5 << 14 // several times the initial size of the index
	newest := make([]store.TS, 2*keys)
	ts := store.TS(0)
	put := func(from, to int) {
		t.Helper()
		var muts []store.Mutation
		for n := from; n < to; n++ {
			ts++
			newest[n] = ts
			muts = append(muts, store.Mutation{Key: fmt.Append(nil, n), Value: make([]byte, 20), TS: ts})
		}
		ok(t, s.Write(muts))
		ok(t, s.Flush())
	}
	known := func() bool {
		t.Helper()
		var room []byte
		there, not := 0, 0
		for n := range newest {
			found, limit := s.pending.index.Find(fmt.Append(nil, n), &room)
			switch {
			case limit < newest[n] || found.Version > 0 && limit > newest[n]:
				t.Fatalf("key %d is at %d, not %d, at most %d", n, newest[n], found.Version, limit)
			case limit == math.MaxUint64:
			case n < keys:
				there++
			default:
				not++
			}
		}
		return there > keys*85/100 && not > keys*40/100
	}
	check := func(when string) {
		t.Helper()
		if !known() {
			t.Errorf("%s: too few keys are known", when)
		}
	}
	put(0, keys)
	ok(t, s.RebuildIndex())
	check("rebuilt")
	put(0, keys/2)
	put(7, 8) // into the memtable
	check("written again")
	ok(t, s.pending.compactor.merge(0, 0))
	check("merged")
	ok(t, s.Close())
	s = open(t, cfg)
	for !known() { // these misses trigger a rebuild
	}
}

// TestFind: a returned value does not pin a memtable or a block.
func TestFind(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1 << 20
	s := open(t, cfg)
	for ts, size := range []int{100, 600 << 10} { // into the memtable, and into a table
		want := bytes.Repeat([]byte("v"), size)
		ok(t, s.Write([]store.Mutation{{Key: []byte("a"), Value: want, TS: store.TS(ts + 1)}, {Key: []byte("b"), Value: want, TS: store.TS(ts + 1)}}))
		ok(t, s.Flush())
		_, stored, err := (&stateView{state: s, ts: store.TS(ts + 1)}).find([]byte("a"))
		ok(t, err)
		if !bytes.Equal(stored[sumBytes:], want) || cap(stored) > 2*len(stored) {
			t.Errorf("%d bytes in %d, want %d", len(stored), cap(stored), len(want))
		}
	}
}
