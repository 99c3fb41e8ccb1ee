package fanout

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// sequencer turns events into messages. At each heartbeat, it adds a tail message for each changed prefix and key, and a progress
// message. It belongs to one goroutine.
//
// The caller sends all messages of fill in order, and then calls done.
type sequencer struct {
	// interest reports whether anybody subscribes to a subject. Events and tail messages without a subscriber are not sent.
	interest func(subject string) bool

	limits Limits
	seen   *prefixes
	queue  queue
	// through is the position up to which every event has been sent.
	through api.Position
	// plus has an element for each of the first events in the queue, which all belong to one revision. Bit i says that position i
	// of the event's Kv-Since header gets a "+", because the revision has more events under that prefix. partial is the last
	// revision that was published in parts.
	plus    []uint32
	partial int64

	epoch    api.Epoch
	sequence uint64 // the sequence number of the last progress message
	// broken makes the next progress message skip a sequence number, so that watchers ask for history.
	broken bool
	tails  *tails
	// beatNext flips with each batch, so that batches of tail messages alternate with batches of events during a heartbeat.
	beatNext bool

	out batch

	since []since             // the Kv-Since header of the event that the method next returned last
	tags  []uint64            // a reused buffer
	more  map[uint64]struct{} // a set that plan reuses
}

// since is one position in the Kv-Since header of an event.
type since struct {
	position api.Position
	more     bool
}

// batch holds the messages that fill has returned, until done is called.
type batch struct {
	messages []Message
	events   []*kvpb.Event // one for each message, including placeholders; empty in a batch of tail messages
	places   []place       // the subject tokens of each event, from which its tail messages are derived
	beatDone bool          // the last message is the progress message that ends a heartbeat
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
