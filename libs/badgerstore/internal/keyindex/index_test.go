package keyindex

import (
	"math"
	"testing"

	"github.com/kvorum/kvorum/libs/core/store"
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
