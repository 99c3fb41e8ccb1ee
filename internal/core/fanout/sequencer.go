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
	// plus holds the "+" bits, by index in Kv-Since, of the first events in the
	// queue, all of one revision; partial is the last revision that was
	// published in parts.
	plus    []uint32
	partial int64

	epoch    api.Epoch
	sequence uint64 // of the last progress message
	// broken: the next progress leaves out a number.
	broken bool
	tails  *tails
	// beatNext: in a beat, the next batch is of tails and not of events.
	beatNext bool

	out batch

	since []since             // of the event that next gave
	tags  []uint64            // scratch
	more  map[uint64]struct{} // scratch
}

// since is one position of Kv-Since.
type since struct {
	position api.Position
	more     bool
}

// batch is what was given out to be published and is not done.
type batch struct {
	messages []Message
	events   []*kvpb.Event // one for each message, the empty ones too; none in a beat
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

// add takes the next events in order, and the position up to which there are no others. It ignores those that it has.
func (p *sequencer) add(events []*kvpb.Event, through api.Position) {
	p.queue.add(events, through)
	p.settle()
}

// hasRoom reports whether the queue is within its limits.
func (p *sequencer) hasRoom() bool {
	return p.queue.len() < p.limits.QueueEvents && p.queue.bytes < p.limits.QueueBytes
}

// settle moves through to where the feed is when nothing waits.
func (p *sequencer) settle() {
	if p.queue.len() == 0 && len(p.out.events) == 0 {
		p.through = later(p.through, p.queue.fed)
	}
}

// next takes the next event out of the queue and records it.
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
