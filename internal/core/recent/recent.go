// Package recent serves the newest committed events from memory. The watch
// fan-out and other followers get them by long polls: those that follow closely
// never cause a disk read, and the others are sent to the store. The package
// does no I/O, and its caller tells it the time.
package recent

import (
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Events are the newest events of a store. They belong to one
// goroutine.
type Events struct {
	window   eventwindow.Window[*kvpb.Event]
	skipped  int64 // see Skip
	revision int64
	compact  int64
	before   before
}

// New keeps about bytesMax bytes of what happens after a revision.
func New(revision, compacted int64, bytesMax int) *Events {
	window := eventwindow.New[*kvpb.Event](eventwindow.Limits{Bytes: bytesMax}, api.End(revision))
	return &Events{window: window, revision: revision, compact: compacted}
}

// Add takes the events of an apply, which brought the store to a revision. It
// reports whether polls may have something to answer now.
func (r *Events) Add(events []*kvpb.Event, revision, compacted int64) (changed bool) {
	if revision == r.revision && compacted == r.compact {
		return false
	}
	r.revision, r.compact = revision, compacted
	for len(events) > 0 && events[0].Kv.ModRevision <= r.skipped {
		events = events[1:]
	}
	for _, e := range events {
		r.window.Add(e, keptBytes(e))
	}
	r.shrink()
	return true
}

// Skip says that the next Add lacks events of a revision, unless that is an earlier one. Polls then
// get the events up to there from the store.
func (r *Events) Skip(revision int64) {
	if revision > r.revision {
		r.window.Reset(api.End(revision))
		r.before, r.skipped = before{}, revision
	}
}

// shrink drops the oldest events when there is too much.
func (r *Events) shrink() {
	r.window.Trim(func(dropped []*kvpb.Event) {
		for _, e := range dropped {
			r.window.Charge(-r.before.forget(e))
		}
	})
}

// Reset forgets everything: the state was exchanged for another.
func (r *Events) Reset(revision, compacted int64) {
	r.window.Reset(api.End(revision))
	*r = Events{window: r.window, revision: revision, compact: compacted}
}

// page is the events that a query asks for, from memory; false where older ones
// are needed. The states before them are not counted among its bytes.
func (r *Events) page(q *mvcc.EventQuery) (*kvpb.FeedResponse, bool) {
	if q.PrevKV {
		r.window.Charge(r.before.learn(r.window.After(r.before.learned, nil, nil)))
		r.shrink()
	}
	if r.window.From().After(q.After) {
		return nil, false
	}
	through := api.End(r.revision)
	if q.After.After(through) {
		through = q.After
	}
	var found []*kvpb.Event
	size := 0
	for e := range r.window.After(q.After, q.Key, q.RangeEnd) {
		if !q.Matches(e.Kv.Key) {
			continue
		}
		if size += eventBytes(e); size > q.MaxBytes && len(found) > 0 {
			through = position.Of(found[len(found)-1])
			break
		}
		if q.PrevKV {
			e = r.before.with(e)
		}
		found = append(found, e)
	}
	return &kvpb.FeedResponse{
		Events:    found,
		Through:   position.Wire(through),
		Compacted: r.compact,
		Revision:  r.revision,
	}, true
}

// eventBytes is no less than what an event takes in a message.
func eventBytes(e *kvpb.Event) int { return stateBytes(e.Kv) + 128 }

// keptBytes is about what an event takes in memory, with its structs and the rest of its command.
func keptBytes(e *kvpb.Event) int { return stateBytes(e.Kv) + 384 }
