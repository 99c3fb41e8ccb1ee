package badgerstore

import (
	"math"
	"runtime"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestCopies: a read copies a value once from a table that the key index points to. Badger's search
// and the assembly of chunks each add a copy.
func TestCopies(t *testing.T) {
	const keys = 8
	// The smallest values go to the memtable, the others to a table.
	for size, most := range map[int]int{100 << 10: 2, 400 << 10: 1, 1 << 20: 2} {
		s := open(t, config(t.TempDir(), nil))
		p := loaded(t, s, keys, keys, size).Published()
		ok(t, s.state.Flush())
		copies := math.MaxInt // the minimum, because background work allocates too
		for i := range keys {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := p.Range(&kvpb.RangeRequest{Key: benchKey(i)})
			runtime.ReadMemStats(&after)
			ok(t, err)
			copies = min(copies, int(after.TotalAlloc-before.TotalAlloc)/size)
		}
		if copies > most {
			t.Errorf("%d copies of %d bytes, want %d", copies, size, most)
		}
	}
}
