package hub

import (
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// window is the newest events, and the keys of those before. Its zero value has none, and is not added to.
type window struct {
	eventwindow.Window[*kvpb.Event]
	dropped summaries
}

func newWindow(floor int64) window {
	return window{eventwindow.New[*kvpb.Event](eventwindow.Limits{Bytes: windowBytesMin}, api.End(floor)), summaries{floor: floor}}
}

// floor is the revision after which the window has every event.
func (w *window) floor() int64 { return w.From().Revision }

func (w *window) add(events []*kvpb.Event) {
	for _, e := range events {
		w.Add(e, eventBytes(e))
	}
}

// trim drops the oldest events beyond a size, and keeps their keys.
func (w *window) trim(bytes int) {
	w.Resize(bytes)
	w.Trim(w.dropped.add)
}

// has reports whether the window has every event of a scope from a revision on.
func (w *window) has(revision int64, s *scope) bool {
	return revision > w.floor() || w.dropped.unchanged(revision, []byte(s.key), []byte(s.end))
}

// since gives the events for a scope from a revision on, which the window must
// have, about so many bytes of them, and the revision that they go on with.
// Without more it is 0.
func (w *window) since(revision int64, s *scope, most int) (events []*kvpb.Event, next int64) {
	bytes := 0
	for e := range w.After(api.End(revision-1), []byte(s.key), []byte(s.end)) {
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
