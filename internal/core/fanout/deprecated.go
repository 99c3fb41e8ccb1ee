package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// This file has the parts of the deprecated package libs/core/fanout that need unexported names. No program uses them.

// Publisher turns the feed's events into messages for all nodes. It belongs to one goroutine.
//
// Batch gives messages. The caller publishes them in order, calls Done, and only then lets readers see View and Sequence.
//
// A Publisher begins as a standby. Take makes it the one that publishes, and Lose a standby again. A standby forgets events as the
// holder's progress covers them (Skip), and gives no batches.
type Publisher struct {
	// Interest, if not nil, reports whether anybody subscribes to a subject. Other events get no message.
	Interest func(subject string) bool

	s       *sequencer
	window  *window
	holding bool
	routes  uint64       // at the last progress: see Over
	covered api.Position // the last progress of another holder
}

// NewPublisher returns a Publisher for the events after start.
func NewPublisher(l Limits, start api.Position) *Publisher {
	p := &Publisher{s: &sequencer{limits: l}}
	p.Reset(start)
	return p
}

// Reset makes it continue after start. Watchers learn of the gap from Kv-Since, and from a missing progress number.
func (p *Publisher) Reset(start api.Position) {
	old := p.s
	p.s = newSequencer(old.limits, start, func(subject string) bool { return p.Interest == nil || p.Interest(subject) })
	p.s.epoch, p.s.sequence = old.epoch, old.sequence
	p.window = newWindow(p.s.limits.WindowEvents, p.s.limits.WindowBytes, start)
	p.covered = api.Position{}
}

// Add takes the next page of the feed. It ignores the events that it has.
func (p *Publisher) Add(events []*kvpb.Event, through api.Position) {
	p.s.queue.add(events, through)
	if !p.holding {
		p.forget()
	}
	p.settle()
}

// Room reports whether another page of the feed may be added.
func (p *Publisher) Room() bool { return p.s.hasRoom() }

// Fed is the position up to which the feed was added.
func (p *Publisher) Fed() api.Position { return p.s.queue.fed }

// Take makes it publish in an epoch. In the epoch that it had before, it continues where it stopped.
func (p *Publisher) Take(epoch api.Epoch) {
	p.holding = true
	if s := p.s; s.epoch != epoch {
		s.epoch, s.tails = epoch, newTails(s.limits.Tails)
		s.sequence, s.broken = 0, false
		if len(s.out.events) == 0 {
			s.out = batch{}
		}
		for _, m := range s.out.messages {
			if m.Subject != "" {
				m.Header[api.HeaderEpoch] = []string{epoch.String()}
			}
		}
	}
	p.Beat()
}

// Lose makes it a standby. A batch that is not Done counts as not published.
func (p *Publisher) Lose() { p.holding = false }

// Holding returns the epoch that it publishes in.
func (p *Publisher) Holding() (api.Epoch, bool) { return p.s.epoch, p.holding }

// Sequence is the number of the last progress message in the epoch.
func (p *Publisher) Sequence() uint64 { return p.s.sequence }

// View has the events that were published recently, or skipped because another replica did.
func (p *Publisher) View() *View { return p.window.view() }

// Skip tells a standby that the holder has published up to a position. A holder ignores it.
func (p *Publisher) Skip(through api.Position) {
	if !p.holding {
		p.covered = later(p.covered, through)
		p.forget()
		p.settle()
	}
}

// forget drops what the other holder has covered.
func (p *Publisher) forget() {
	s, out := p.s, &p.s.out
	if !p.covered.After(p.window.through()) {
		return
	}
	s.broken = true // these events get no tails
	for len(out.events) > 0 && !position.Of(out.events[0]).After(p.covered) {
		p.window.add(out.events[:1])
		*out = batch{messages: out.messages[1:], events: out.events[1:], places: out.places[1:]}
	}
	if len(out.events) == 0 {
		*out = batch{}
	}
	for len(out.events) == 0 && s.queue.len() > 0 && !position.Of(s.queue.front()).After(p.covered) {
		e, _ := s.next()
		p.window.add([]*kvpb.Event{e})
	}
	s.through = p.window.through()
}

func (p *Publisher) settle() {
	p.s.settle()
	p.window.reach(p.s.through)
}

// Beat asks for the tails and the progress of now. Call it every BeatEvery.
func (p *Publisher) Beat() {
	if p.holding {
		p.s.beat()
	}
}

// Batch returns what to publish next, and the same until Done. A message without a subject is not published.
func (p *Publisher) Batch() []Message {
	if !p.holding {
		return nil
	}
	return p.s.fill()
}

// Done takes that the batch was published.
func (p *Publisher) Done() {
	p.window.add(p.s.out.events)
	p.s.done()
	p.settle()
}

// Over takes a number that changes with the routes of the batch. Tails may be lost with a route, so the progress then leaves out a number.
func (p *Publisher) Over(routes func() uint64) {
	s := p.s
	if !s.out.beatDone {
		return
	}
	if now := routes(); now != p.routes {
		p.routes, s.broken = now, true
		s.out.messages[len(s.out.messages)-1] = progressMessage(s.epoch, s.nextSequence(), s.tails.through)
	}
}

// BehindHolder reports whether a standby has not read all that the holder has published.
func BehindHolder(p *Publisher) bool { return p.covered.After(p.Fed()) }

// SnapshotOf returns the snapshot of a Publisher whose grant for an epoch holds before an Instant.
func SnapshotOf(p *Publisher, epoch api.Epoch, heldUntil Instant, compacted int64) *Snapshot {
	return &Snapshot{view: p.View(), seen: p.s.seen, epoch: epoch, sequence: p.Sequence(), heldUntil: heldUntil, compacted: compacted}
}

// Speaks reports whether the replica, whose newest snapshot is current, still holds the grant under which it made s.
func (s *Snapshot) Speaks(current *Snapshot, now Instant) bool {
	return now < current.heldUntil && current.epoch == s.epoch
}

func (q *queue) front() *kvpb.Event { return q.events[q.head] }
