package pending

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Whatever is known is the newest version, however the table grows and
// keys push out others, with deletions of single keys and of ranges.
// What was forgotten is not known.
func TestHotKnowsTheNewest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	h, newest := NewHot(), map[string]*Version{}
	known := 0
	for i := range 400_000 {
		if i%20_000 == 19_999 { // more than tombstonesMax
			from := fmt.Sprintf("/key/%d", random.IntN(300))
			h.AddTombstones([]RangeTombstone{{[]byte(from), []byte(from + "~"), int64(i)}})
			for key, v := range newest {
				if keyspace.Contains([]byte(from), []byte(from+"~"), []byte(key)) {
					*v = Version{Deleted: true, Rec: NoRecord}
				}
			}
		}
		n := random.IntN(300_000)
		key := fmt.Sprintf("/key/%0*d", n%40, n)
		if rec, exists, ok := h.Get([]byte(key)); ok {
			known++
			want := newest[key]
			if want == nil || exists == want.Deleted || exists && !sameHead(rec, *want.Rec) {
				t.Fatalf("after %d writes, %s is %+v (%v), want %+v", i, key, rec, exists, want)
			}
		}
		v := &Version{Key: []byte(key), Rec: &stored.Record{
			Mod: int64(i), Create: int64(i / 2), Version: 1 + int64(i%7), Lease: random.Int64(), TTL: int64(i % 3), Sub: uint32(i % 5), Size: uint32(i),
		}}
		switch random.IntN(20) {
		case 0, 1:
			v.Deleted, v.Rec = true, NoRecord
		case 2:
			if p := h.FindAll([][]byte{v.Key})[0]; p != nil {
				p.take()
				delete(newest, key)
			}
			continue
		}
		h.Set(v)
		newest[key] = v
	}
	if len(h.places) != hotPlacesMax {
		t.Errorf("%d places", len(h.places))
	}
	if known < 100_000 {
		t.Errorf("only %d of 400000 lookups were known", known)
	}
}

func sameHead(a, b stored.Record) bool {
	return a.Mod == b.Mod && a.Create == b.Create && a.Version == b.Version && a.Lease == b.Lease && a.TTL == b.TTL && a.Sub == b.Sub && a.Size == b.Size
}
