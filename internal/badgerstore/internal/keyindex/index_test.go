package keyindex

import (
	"fmt"
	"math"
	"runtime/debug"
	"testing"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/core/store"
)

// A rebuild reads the tables that exist when it begins. If it missed later writes, the index would
// then report an older version of their keys, or that they have none.
func TestWritesDuringRebuild(t *testing.T) {
	x := New('s', math.MaxUint64, nil)
	x.Reset(10, 0)
	rebuild := x.BeginRebuild(10)
	x.AddWrites(func(yield func([]byte, store.TS) bool) { yield([]byte("written"), 7) })
	rebuild.Finish()
	for key, want := range map[string]store.TS{"written": 7, "absent": 0} {
		if _, bound := x.Find([]byte(key), new([]byte)); bound != want {
			t.Errorf("the key %q has no version above %d, want %d", key, bound, want)
		}
	}
}

// A rebuild reads all tables. If the keys do not fit within the memory limit, another one is useless.
func TestSaturated(t *testing.T) {
	const keys = 4 * slotsMin
	for limit, want := range map[int64]bool{1: true, math.MaxInt64: false} {
		x := New('s', math.MaxUint64, nil)
		x.Reset(keys, 9)
		before := debug.SetMemoryLimit(limit)
		rebuild := x.BeginRebuild(keys)
		debug.SetMemoryLimit(before)
		for n := range keys {
			x.insert(rebuild.next, x.hash(fmt.Append(nil, n)), y.KeyWithTs([]byte("key"), 5), boundSlot(5))
		}
		if x.Saturated(keys) {
			t.Error("saturated before the first rebuild")
		}
		rebuild.Finish()
		if x.Saturated(keys) != want || x.Saturated(keys/4) {
			t.Errorf("with a limit of %d: saturated %v, and %v with a quarter of the keys", limit, x.Saturated(keys), x.Saturated(keys/4))
		}
	}
}
