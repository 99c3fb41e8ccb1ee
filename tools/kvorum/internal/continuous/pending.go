package continuous

import (
	"slices"
	"sort"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// eventBytes estimates the memory that an event takes besides its key and value.
const eventBytes = 64

// pendingEvents has the events that the feed has delivered and the backup lacks.
//
// The feed may split a revision's events across its pages, but the backup must not. For example, the events 7.0, 8.0, 8.1 and 9.0
// (written as revision.index) have arrived, and revision 9 has more events. The field complete is then 3: the first three events
// can be written, and 9.0 waits for the rest of its revision.
type pendingEvents struct {
	// events are in the feed's order. The first one follows the backup's last revision.
	events []*kvpb.Event
	// complete is the number of events whose revisions have arrived whole.
	// Invariant: complete is 0, or events[complete-1] is the last event of its revision.
	complete int
	// bytes estimates the size of the events that were added since all complete events were last removed.
	bytes  int
	packer deleterun.Packer
}

// add appends the next event. With pack, consecutive deletes share one element of events.
func (p *pendingEvents) add(e *kvpb.Event, pack bool) {
	if pack {
		p.events = p.packer.Append(p.events, e)
	} else {
		p.events = append(p.events, e)
	}
	p.bytes += e.Kv.DataBytes() + eventBytes
	if e.Last {
		p.complete = len(p.events)
	}
}

// lastComplete returns the newest pending revision whose events have all arrived, or the argument written if there is none.
func (p *pendingEvents) lastComplete(written int64) int64 {
	if p.complete == 0 {
		return written
	}
	return p.events[p.complete-1].Kv.ModRevision
}

// countThrough returns the number of complete events up to and including a revision.
func (p *pendingEvents) countThrough(revision int64) int {
	return sort.Search(p.complete, func(i int) bool { return p.events[i].Kv.ModRevision > revision })
}

// remove drops the first n events, which must be complete.
func (p *pendingEvents) remove(n int) {
	p.events = p.events[n:]
	p.complete -= n
	if p.complete == 0 {
		p.events = slices.Clone(p.events) // frees the removed events, which the old array refers to
		p.bytes = 0
	}
}
