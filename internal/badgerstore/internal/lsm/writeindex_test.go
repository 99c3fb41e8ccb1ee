package lsm

import (
	"fmt"
	"math"
	"testing"
)

// The keys share a few hashes, whose slots wrap around the end of the table.
func TestWriteIndexCollisions(t *testing.T) {
	var x writeIndex
	var list []write
	hash := func(i int) uint32 { return math.MaxUint32 - uint32(i%5) }
	for n := range 70 {
		key := fmt.Append(nil, n)
		x = x.grow(n + 1)
		slot := x.slot(list, key, hash(n))
		if slot.hash != 0 {
			t.Fatalf("new key %d has the slot of key %d", n, slot.at)
		}
		*slot, list = indexSlot{hash(n), int32(n)}, append(list, write{Key: key})
		for i, w := range list {
			if got := *x.slot(list, w.Key, hash(i)); got != (indexSlot{hash(i), int32(i)}) {
				t.Fatalf("key %d of %d has slot %+v", i, len(list), got)
			}
		}
	}
}
