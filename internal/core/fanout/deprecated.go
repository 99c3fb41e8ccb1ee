package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// This file has the parts of the deprecated package libs/core/fanout that need unexported names. No program uses them.

// Publisher turns the feed's events into messages for all nodes. It belongs to one goroutine.
//
// The method Batch returns the next messages. The caller publishes them in order, calls Done, and only then lets readers see View
// and Sequence.
//
// A Publisher begins as a standby. Take makes it the holder, the replica that publishes, and Lose makes it a standby again. A
// standby returns no batches, and drops the events that the holder has published (see Skip).
type Publisher struct {
	// Interest, if not nil, reports whether anybody subscribes to a subject. Other events get no message.
	Interest func(subject string) bool

	s       *sequencer
	window  *window
	holding bool
	routes  uint64       // the state of the NATS routes at the last progress message, as the callback of Over returned it
	covered api.Position // the position up to which another replica has published
}

// NewPublisher returns a Publisher for the events after start.
func NewPublisher(l Limits, start api.Position) *Publisher {
	p := &Publisher{s: &sequencer{limits: l}}
	p.Reset(start)
	return p
}

// Reset makes the Publisher continue after the position start. Watchers learn of the gap from the Kv-Since header, and from a
// skipped sequence number in the progress messages.
func (p *Publisher) Reset(start api.Position) {
	old := p.s
	p.s = newSequencer(old.limits, start, func(subject string) bool { return p.Interest == nil || p.Interest(subject) })
	p.s.epoch, p.s.sequence = old.epoch, old.sequence
	p.window = newWindow(p.s.limits.WindowEvents, p.s.limits.WindowBytes, start)
	p.covered = api.Position{}
}

// Add queues the next page of the feed. It ignores events that were added before.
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

// Take makes the Publisher the one that publishes in an epoch. If the epoch is the same as before, the Publisher continues where
// it stopped.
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

// Lose makes the Publisher a standby. A batch for which Done was not called counts as not published.
func (p *Publisher) Lose() { p.holding = false }

// Holding returns the Publisher's last epoch, and whether it is currently the one that publishes.
func (p *Publisher) Holding() (api.Epoch, bool) { return p.s.epoch, p.holding }

// Sequence is the number of the last progress message in the epoch.
func (p *Publisher) Sequence() uint64 { return p.s.sequence }

// View has the events that were published recently, or skipped because another replica did.
func (p *Publisher) View() *View { return p.window.view() }

// Skip tells a standby that the publishing replica has published up to a position. It does nothing on the publishing replica
// itself.
func (p *Publisher) Skip(through api.Position) {
	if !p.holding {
		p.covered = later(p.covered, through)
		p.forget()
		p.settle()
	}
}

// forget moves the events that another replica has published to the window of recent events, without publishing them.
func (p *Publisher) forget() {
	s, out := p.s, &p.s.out
	if !p.covered.After(p.window.through()) {
		return
	}
	s.broken = true // no tail messages will cover these events, so the next progress message skips a sequence number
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

// Beat starts a heartbeat: a tail message for each changed prefix and key, and a progress message for the current position. Call
// it every BeatEvery.
func (p *Publisher) Beat() {
	if p.holding {
		p.s.beat()
	}
}

// Batch returns the messages to publish next, and returns the same messages until Done is called. The caller skips messages
// without a subject.
func (p *Publisher) Batch() []Message {
	if !p.holding {
		return nil
	}
	return p.s.fill()
}

// Done records that the messages of Batch have been published.
func (p *Publisher) Done() {
	p.window.add(p.s.out.events)
	p.s.done()
	p.settle()
}

// Over checks, at the end of a heartbeat, whether the NATS routes have changed. routes returns a number that changes whenever the
// routes do. The heartbeat's tail messages may be lost when a route closes, so its progress message then skips a sequence number.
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

// BehindHolder reports whether a standby has not yet read all events that the publishing replica has published.
func BehindHolder(p *Publisher) bool { return p.covered.After(p.Fed()) }

// SnapshotOf returns a snapshot of a Publisher that has the right to publish in an epoch until heldUntil.
func SnapshotOf(p *Publisher, epoch api.Epoch, heldUntil Instant, compacted int64) *Snapshot {
	return &Snapshot{view: p.View(), seen: p.s.seen, epoch: epoch, sequence: p.Sequence(), heldUntil: heldUntil, compacted: compacted}
}

// Speaks reports whether the replica still has the right to publish in the epoch of s. current is its newest snapshot.
func (s *Snapshot) Speaks(current *Snapshot, now Instant) bool {
	return now < current.heldUntil && current.epoch == s.epoch
}

func (q *queue) front() *kvpb.Event { return q.events[q.head] }
