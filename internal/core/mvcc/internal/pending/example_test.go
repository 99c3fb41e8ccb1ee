package pending_test

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The first command of entry 1 puts the key "a".
func Example() {
	view := must(memstore.New(nil).State().Read(0))
	defer view.Close()
	segments := must(pending.OpenSegments(view))
	b := pending.NewBatch(stored.Reader{View: view, Segments: segments.Show()}, pending.NewHot(), 1)
	key := []byte("a")

	b.Begin(store.At(1, 0))
	_, exists, err := b.Src.Head(key)
	fmt.Println("before the put:", exists, err)
	rec := &stored.Record{Mod: 2, Create: 2, Version: 1, Size: 1, Value: []byte("1")}
	b.Write(&pending.Version{Key: key, TS: b.Src.TS, Rec: rec, Adds: 1}, 0)
	_, exists, err = b.Src.Head(key)
	fmt.Println("after the put:", exists, err)

	b.Src.Overlay.Keep()
	segments.Count(b.Changes)
	b.KeepChanges(2, len(b.Changes), stored.RecordBytes)

	b.CloseChanges(0, true)
	if err := b.WriteSegments(&segments, 1, 128); err != nil {
		panic(err)
	}
	for _, m := range b.Muts {
		fmt.Printf("%c [%x] at %d\n", m.Key[0], m.Key[1:], m.TS)
	}
	// Output:
	// before the put: false <nil>
	// after the put: true <nil>
	// k [61] at 1024
	// r [000000000000000200000000] at 1024
	// n [] at 1024
}
