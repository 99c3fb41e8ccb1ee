package polls

import (
	"sync"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	events "github.com/kvorum/kvorum/libs/core/recent"
)

// Recent shares the newest events between the applier and those who follow, and
// wakes the latter when there are more.
type Recent struct {
	mu      sync.Mutex
	events  *events.Events
	changed chan struct{} // closed and replaced when there is something new
}

func newRecent(revision, compacted int64) *Recent {
	return &Recent{events: events.New(revision, compacted, recentBytesMax), changed: make(chan struct{})}
}

// Add takes the events of an apply, which brought the store to a revision. They may lack some of
// the revision unlisted.
func (r *Recent) Add(events []*kvpb.Event, revision, compacted, unlisted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events.Skip(unlisted)
	if r.events.Add(events, revision, compacted) {
		r.wake()
	}
}

// Reset forgets everything: the state was exchanged for another.
func (r *Recent) Reset(revision, compacted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events.Reset(revision, compacted)
	r.wake()
}

// UsersChanged has all who wait look again.
func (r *Recent) UsersChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wake()
}

func (r *Recent) wake() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// look tries to answer a poll; changed is closed when it is worth another look.
func (r *Recent) look(p *events.Poll, timeUp bool) (answer *kvpb.FeedResponse, next events.Next, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, next = p.Look(r.events, timeUp)
	return answer, next, r.changed
}
