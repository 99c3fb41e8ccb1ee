package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// sequencer turns events into messages, and adds the tails and the progress at each beat. It belongs to one goroutine.
//
// The caller sends all messages of fill in order, and then calls done.
type sequencer struct {
	// interest reports whether anybody subscribes to a subject. Other events and tails get no message.
	interest func(subject string) bool

	limits Limits
	seen   *prefixes
	queue  queue
	// through is the position up to which every event has been sent.
	through api.Position
	// plus has an element for each of the first events in the queue, which all belong to one revision. Bit i says that element i
	// of the event's Kv-Since gets a "+". partial is the last revision that was published in parts.
	plus    []uint32
	partial int64

	epoch    api.Epoch
	sequence uint64 // of the last progress message
	// broken makes the next progress message skip a sequence number, so that watchers ask for history.
	broken bool
	tails  *tails
	// beatNext alternates, so that batches of tails and batches of events take turns during a beat.
	beatNext bool

	out batch

	since []since             // the Kv-Since of the event that next returned last
	tags  []uint64            // scratch
	more  map[uint64]struct{} // scratch
}

// since is one position of Kv-Since.
type since struct {
	position api.Position
	more     bool
}

// batch holds the messages that fill has returned, until done is called.
type batch struct {
	messages []Message
	events   []*kvpb.Event // one for each message, including placeholders; empty in a batch of tails
	places   []place       // of the events, for their tails
	beatDone bool          // the last message is the beat's progress
}

// newSequencer returns a sequencer for the events after start. Its first progress message makes all watchers ask for history.
func newSequencer(l Limits, start api.Position, interest func(subject string) bool) *sequencer {
	l = l.withDefaults()
	return &sequencer{
		interest: interest, limits: l, seen: newPrefixes(l.Prefixes, start), queue: queue{fed: start}, through: start,
		broken: true, tails: newTails(l.Tails), more: make(map[uint64]struct{}),
	}
}

// add queues the next events, which are in order and complete up to through. It ignores events that were added before.
func (p *sequencer) add(events []*kvpb.Event, through api.Position) {
	p.queue.add(events, through)
	p.settle()
}

// hasRoom reports whether the queue is within its limits.
func (p *sequencer) hasRoom() bool {
	return p.queue.len() < p.limits.QueueEvents && p.queue.bytes < p.limits.QueueBytes
}

// settle advances through to the position of the feed if no event is waiting to be sent.
func (p *sequencer) settle() {
	if p.queue.len() == 0 && len(p.out.events) == 0 {
		p.through = later(p.through, p.queue.fed)
	}
}

// next removes the next event from the queue, records it in the table of last positions, and sets p.since to its Kv-Since.
func (p *sequencer) next() (e *kvpb.Event, at place) {
	e = p.queue.pop()
	var plus uint32
	if len(p.plus) > 0 {
		plus, p.plus = p.plus[0], p.plus[1:]
	}
	at = placeOf(e.Kv.Key)
	p.tags, p.since = at.appendTags(p.tags[:0], e.Kv.Key), p.since[:0]
	for i, tag := range p.tags {
		p.since = append(p.since, since{p.seen.record(tag, position.Of(e)), plus&(1<<i) != 0})
	}
	return e, at
}
