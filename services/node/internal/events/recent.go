package events

import (
	"sync"

	"github.com/kvorum/kvorum/internal/core/recent"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Recent passes the newest events from the applier to the polls, and wakes the waiting polls when there are new events.
type Recent struct {
	mu      sync.Mutex
	events  *recent.Events
	changed chan struct{} // closed and replaced when there is something new
}

func newRecent(revision, compacted int64) *Recent {
	return &Recent{events: recent.New(revision, compacted, recentBytesMax), changed: make(chan struct{})}
}

// Add appends the events of the entries that were just applied, which brought the store to revision. unlisted is a revision whose
// events may be missing from the list. Polls must read that revision from the store.
func (r *Recent) Add(events []*kvpb.Event, revision, compacted, unlisted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events.Skip(unlisted)
	if r.events.Add(events, revision, compacted) {
		r.wake()
	}
}

// Reset discards all events, after a snapshot has replaced the state.
func (r *Recent) Reset(revision, compacted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events.Reset(revision, compacted)
	r.wake()
}

// UsersChanged wakes all waiting polls, so that their permissions are checked again.
func (r *Recent) UsersChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wake()
}

func (r *Recent) wake() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// look tries to answer a poll from memory. changed is closed when the poll should be tried again.
func (r *Recent) look(p *recent.Poll, timeUp bool) (answer *kvpb.FeedResponse, next recent.Next, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, next = p.Look(r.events, timeUp)
	return answer, next, r.changed
}
