package hub

import (
	"sort"

	"github.com/kvorum/kvorum/internal/keys/keyblock"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// window is the newest events, whole revisions.
type window struct {
	events []*kvpb.Event
	bytes  int
	floor  int64          // every event of a later revision is there
	blocks keyblock.Index // of events
}

func (w *window) add(events []*kvpb.Event) {
	w.events = append(w.events, events...)
	for _, e := range events {
		w.bytes += eventBytes(e)
	}
	if w.bytes <= windowBytes {
		return
	}
	// A quarter at once, since what stays is copied.
	cut := 0
	for ; cut < len(w.events) && (w.bytes > windowBytes*3/4 || w.events[cut].Kv.ModRevision == w.floor); cut++ {
		w.bytes -= eventBytes(w.events[cut])
		w.floor = w.events[cut].Kv.ModRevision
	}
	w.events = append([]*kvpb.Event(nil), w.events[cut:]...)
	w.blocks = keyblock.Index{}
}

// since gives the events for a scope from a revision on, which has to be after
// the floor, about so many bytes of them, and the revision that they go on with.
// Without more it is 0.
func (w *window) since(revision int64, s *scope, most int) (events []*kvpb.Event, next int64) {
	from := sort.Search(len(w.events), func(i int) bool { return w.events[i].Kv.ModRevision >= revision })
	bytes := 0
	key, end := []byte(s.key), []byte(s.end)
	keyAt := func(i int) []byte { return w.events[i].Kv.Key }
	skip := func(i int) int { return w.blocks.Skip(i, len(w.events), keyAt, key, end) }
	for i := skip(from); i < len(w.events); i = skip(i + 1) {
		e := w.events[i]
		if !s.contains(e.Kv.Key) || !s.wants(e) {
			continue
		}
		if n := len(events); bytes >= most && events[n-1].Kv.ModRevision < e.Kv.ModRevision {
			return events, e.Kv.ModRevision
		}
		bytes += eventBytes(e)
		events = append(events, e)
	}
	return events, 0
}
