package fanout

import (
	"math"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// beat starts a heartbeat for the current position: a tail message for each changed prefix and key, and then a progress message.
// It does nothing until all messages of the previous heartbeat have been sent.
func (p *sequencer) beat() {
	through := p.through
	if mutant.Is(mutant.ProgressAhead) {
		through = p.queue.fed
	}
	incomplete := p.tails.beat(through)
	p.broken = p.broken || incomplete
}

// fill returns the messages to send next, and returns the same messages until done is called. A message without a subject is a
// placeholder for an event that has no subscriber. During a heartbeat, batches of its tail messages alternate with batches of
// events, so that neither kind delays the other.
func (p *sequencer) fill() []Message {
	if len(p.out.messages) > 0 {
		return p.out.messages
	}
	p.beatNext = !p.beatNext
	if beatFirst := p.tails.beating && p.beatNext; !beatFirst {
		p.fillEvents()
	}
	if len(p.out.events) == 0 {
		p.fillBeat()
	}
	return p.out.messages
}

// done records that the messages which fill returned have been sent.
func (p *sequencer) done() {
	for i, e := range p.out.events {
		p.tails.record(p.out.places[i], position.Of(e))
		p.through = Reached(e)
	}
	if p.out.beatDone {
		p.tails.beating = false
		p.sequence = p.nextSequence()
		p.broken = false
	}
	p.out = batch{}
	p.settle()
}

func (p *sequencer) nextSequence() uint64 {
	if p.broken {
		return p.sequence + 2
	}
	return p.sequence + 1
}

func (p *sequencer) fillBeat() {
	if !p.tails.beating {
		return
	}
	p.out.messages, p.out.beatDone = p.tails.next(p.limits.Batch, p.epoch, p.interest)
	if p.out.beatDone {
		p.out.messages = append(p.out.messages, progressMessage(p.epoch, p.nextSequence(), p.tails.through))
	}
}

func (p *sequencer) fillEvents() {
	bytes := 0
	for len(p.out.messages) < p.limits.Batch && bytes < BatchBytes {
		if len(p.plus) == 0 && !p.plan() {
			break
		}
		e, at := p.next()
		var m Message
		if subject := api.SubjectWatch + at.tokens; p.interest(subject) {
			m = eventMessage(subject, e, at, sinceText(p.since), p.epoch)
		}
		p.out.messages = append(p.out.messages, m)
		p.out.events = append(p.out.events, e)
		p.out.places = append(p.out.places, at)
		bytes += eventBytes(e)
	}
}

// plan computes p.plus for the events of the first revision in the queue. p.plus says which prefixes of each event get a "+" in
// Kv-Since, because the revision has more events under them. plan returns false if the queue is empty, or if the revision must
// wait for its remaining events.
func (p *sequencer) plan() bool {
	if p.queue.len() == 0 {
		return false
	}
	events, complete := p.queue.first()
	revision := events[0].Kv.ModRevision
	if !complete && p.hasRoom() && p.partial != revision {
		return false
	}
	p.plus = make([]uint32, len(events))
	if !complete {
		p.partial = revision
		for i := range p.plus {
			p.plus[i] = math.MaxUint32
		}
		return true
	}
	if len(events) == 1 {
		return true
	}
	clear(p.more)
	for i := len(events) - 1; i >= 0; i-- {
		key := events[i].Kv.Key
		p.tags = placeOf(key).appendTags(p.tags[:0], key)
		for n, tag := range p.tags {
			if _, ok := p.more[tag]; ok && !mutant.Is(mutant.PlusLeftOut) {
				p.plus[i] |= 1 << n
			}
			p.more[tag] = struct{}{}
		}
	}
	return true
}
