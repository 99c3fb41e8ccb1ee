// Package recent serves the newest committed events from memory. The watch
// fan-out and other followers get them by long polls: those that follow closely
// never cause a disk read, and the others are sent to the store. The package
// does no I/O, and its caller tells it the time.
package recent

import (
	"slices"
	"sort"

	"github.com/kvorum/kvorum/internal/keys/keyblock"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// Events are the newest events of a store, whole revisions. They belong to one
// goroutine.
type Events struct {
	bytesMax int
	events   []*kvpb.Event // consecutive, in position order
	bytes    int
	floor    int64 // every event of a revision above it is in events
	skipped  int64 // see Skip
	revision int64
	compact  int64
	before   before
	blocks   keyblock.Index // of events
	// unheeded: a poll of those with Heeded has found nothing up to here. None looks
	// there again, or who subscribes would get what was before.
	unheeded api.Position
}

// New keeps about bytesMax bytes of what happens after a revision.
func New(revision, compacted int64, bytesMax int) *Events {
	return &Events{bytesMax: bytesMax, floor: revision, revision: revision, compact: compacted}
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
	r.events = append(r.events, events...)
	for _, e := range events {
		r.bytes += eventBytes(e)
	}
	r.shrink()
	return true
}

// Skip says that the next Add lacks events of a revision, unless that is an earlier one. Polls then
// get the events up to there from the store.
func (r *Events) Skip(revision int64) {
	if revision > r.revision {
		r.events, r.bytes, r.before, r.floor, r.skipped = nil, 0, before{}, revision, revision
		r.blocks = keyblock.Index{}
	}
}

// shrink drops the oldest revisions when there is too much: a quarter at once,
// since what stays is copied.
func (r *Events) shrink() {
	if r.bytes <= r.bytesMax {
		return
	}
	n := 0
	for r.bytes > r.bytesMax*3/4 && n < len(r.events) {
		r.floor = r.events[n].Kv.ModRevision
		for n < len(r.events) && r.events[n].Kv.ModRevision == r.floor {
			r.bytes -= eventBytes(r.events[n]) + r.before.forget(r.events[n])
			n++
		}
	}
	r.events, r.blocks = slices.Clone(r.events[n:]), keyblock.Index{}
}

// Reset forgets everything: the state was exchanged for another.
func (r *Events) Reset(revision, compacted int64) { *r = *New(revision, compacted, r.bytesMax) }

// page is the events that a query asks for, from memory; false where older ones
// are needed. The states before them are not counted among its bytes.
func (r *Events) page(q *mvcc.EventQuery) (*kvpb.FeedResponse, bool) {
	if q.PrevKV {
		r.bytes += r.before.learn(r.events)
		r.shrink()
	}
	if q.Heeded != nil && r.unheeded.After(q.After) {
		q.After = r.unheeded
	}
	if api.End(r.floor).After(q.After) {
		return nil, false
	}
	through := api.End(r.revision)
	if q.After.After(through) {
		through = q.After
	}
	var found []*kvpb.Event
	size := 0
	i := sort.Search(len(r.events), func(i int) bool { return position.Of(r.events[i]).After(q.After) })
	keyAt := func(i int) []byte { return r.events[i].Kv.Key }
	for ; i < len(r.events); i++ {
		if len(q.Key) > 0 {
			i = r.blocks.Skip(i, len(r.events), keyAt, q.Key, q.RangeEnd)
			if i == len(r.events) {
				break
			}
		}
		e := r.events[i]
		if !q.Matches(e.Kv.Key) {
			continue
		}
		if size += eventBytes(e); size > q.MaxBytes && len(found) > 0 {
			through = position.Of(r.events[i-1])
			break
		}
		if q.PrevKV {
			e = r.before.with(e)
		}
		found = append(found, e)
	}
	if q.Heeded != nil && len(found) == 0 {
		r.unheeded = through
	}
	return &kvpb.FeedResponse{
		Events:    found,
		Through:   position.Wire(through),
		Compacted: r.compact,
		Revision:  r.revision,
	}, true
}

// eventBytes is about what an event takes in memory, and no less than in a message.
func eventBytes(e *kvpb.Event) int { return stateBytes(e.Kv) + 128 }
