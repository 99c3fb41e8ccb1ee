package eventwindow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A view answers like a scan of all events up to its moment, however the window has changed since.
func TestViewsAgainstAScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	key := func() []byte { return fmt.Appendf(nil, "/%03d", rng.IntN(1000)) }
	for _, limits := range []Limits{{Bytes: 10_000}, {Bytes: 1 << 20, Events: 1000}} {
		w := New[*kvpb.Event](limits, api.End(0))
		var all []*kvpb.Event
		var views []View[*kvpb.Event]
		dropped := 0
		for i := range int64(3000) {
			all = append(all, &kvpb.Event{Kv: &kvpb.KeyValue{Key: key(), ModRevision: 1 + i/3}, Sub: i % 3, Last: i%3 == 2})
			w.Add(all[i], rng.IntN(100))
			w.Trim(func(events []*kvpb.Event) { dropped += len(events) })
			views = append(views, w.View)
			if w.Bytes() > limits.Bytes || w.Len() > 1000 || w.Len() < min(len(all), 100) || w.Len()+dropped != len(all) {
				t.Fatalf("%+v: %d events of %d bytes are kept, and %d dropped", limits, w.Len(), w.Bytes(), dropped)
			}
		}
		for round := range 500 {
			n, first := rng.IntN(len(all)), key()
			v, end := views[n], [][]byte{nil, {0}, key(), keyspace.PrefixEnd(first[:3])}[round%4]
			since, last := positionOf(all[max(0, n-rng.IntN(1000))]), v.From()
			var want []*kvpb.Event
			for _, e := range all[:n+1] {
				if positionOf(e).After(v.From()) && keyspace.Watched(first, end, e.Kv.Key) {
					if last = positionOf(e); last.After(since) {
						want = append(want, e)
					}
				}
			}
			if got := slices.Collect(v.After(since, first, end)); !slices.Equal(got, want) || v.Last(first, end) != last {
				t.Fatalf("[%q, %q) after %v: %d of %d events, the last at %v instead of %v", first, end, since, len(got), len(want), v.Last(first, end), last)
			}
		}
	}
}

func TestChunksOfOtherKeysAreSkipped(t *testing.T) {
	w := New[*kvpb.Event](Limits{Bytes: 1 << 20}, api.End(0))
	for i := range int64(chunkEvents + 1) {
		w.Add(&kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte{"ac"[i%2]}, ModRevision: 1 + i}}, 1)
	}
	if n := len(w.candidates(0, []byte("b"), []byte("c"))); n > 0 {
		t.Errorf("%d events are scanned for a range between their keys", n)
	}
}
