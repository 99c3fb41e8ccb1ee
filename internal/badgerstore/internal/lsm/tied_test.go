package lsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestTiedWrites: writes with the TS of the last flush stay in the buffer, and replace the same versions in Badger.
func TestTiedWrites(t *testing.T) {
	for name, ready := range map[string]int{"tables": 1, "memtable": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			cfg.ReadyBytes = ready
			s := open(t, cfg)
			put := func(key, value string, ts store.TS) {
				ok(t, s.Write([]store.Mutation{{Key: []byte(key), Value: []byte(value), TS: ts, Delete: value == ""}}))
			}
			check := func(buffered bool) {
				t.Helper()
				compareAll(t, s, map[string][]byte{"a": []byte("1"), "b": []byte("2"), "d": []byte("2")})
				for ts, want := range map[store.TS][]string{19: {"c=0", "d=0"}, 20: {"a=1", "b=2", "d=2"}} {
					if got := scanned(t, s, ts, nil, nil, false, func() {}); !slices.Equal(got, want) {
						t.Errorf("at %d: %q, want %q", ts, got, want)
					}
				}
				if held := s.BufferedBytes(); held > 0 != buffered {
					t.Errorf("%d bytes are buffered", held)
				}
			}
			put("c", "0", 10)
			put("d", "0", 10)
			put("a", "1", 20)
			put("b", "1", 20)
			ok(t, s.Flush())
			earlier := badgerx.Tables(s.db, 0)
			put("e", "3", 21)
			put("b", "2", 20)
			put("c", "", 20)
			put("d", "2", 20)
			check(true)
			ok(t, s.Flush())
			for _, output := range earlier { // as if a merge had begun before the flush
				ok(t, s.pending.index.Relocate(output))
			}
			check(false)
			put("e", "", 21)
			put("a", "1", 20) // now out of order
			check(false)
			ok(t, s.Close())
			s = open(t, cfg)
			check(false)
		})
	}
}

// TestTiedWritesDoNotPileUp: the parts of a large delete wait for the previous flush.
func TestTiedWritesDoNotPileUp(t *testing.T) {
	s, value := open(t, config(t.TempDir(), nil)), make([]byte, handOverBytes/16)
	for n := range 16 * 6 {
		ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, n), Value: value, TS: 10}}))
		if n == 0 {
			ok(t, s.Flush())
		}
		if held := s.BufferedBytes(); held > 3*handOverBytes {
			t.Fatalf("%d bytes are buffered", held)
		}
	}
}

func TestReusedBufferKeepsItsMemory(t *testing.T) {
	const n = 10_000
	ws := newWrites()
	for i := range n {
		ws.add(store.Mutation{Key: fmt.Append(nil, i), TS: 1})
	}
	ws.reset()
	if allocs := testing.AllocsPerRun(1, func() { ws.expect(n) }); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestSmallWritesFillTheBuffer(t *testing.T) {
	p := open(t, config(t.TempDir(), nil)).pending
	for n := 1; n <= handOverWrites; n++ {
		if full, _, _ := p.add([]store.Mutation{{Key: fmt.Append(nil, n), TS: 2, Delete: true}}); full != (n == handOverWrites) {
			t.Fatalf("after %d writes, full is %v", n, full)
		}
	}
}
