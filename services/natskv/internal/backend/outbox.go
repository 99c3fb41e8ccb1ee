package backend

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// inFlightMax and inFlightBytesMax bound a principal's calls that are sent and not yet answered. Further calls wait in the
	// principal's outbox, so that the leader need not refuse them. Each principal has its own limits, so a principal whose
	// replies are slow delays no other.
	inFlightMax      = 1024
	inFlightBytesMax = 8 << 20
	// A call of up to smallCall bytes is exempt from inFlightBytesMax, so that it does not wait behind a burst from other
	// connections. Small calls alone never reach that limit, so they cannot starve large calls.
	smallCall = inFlightBytesMax / inFlightMax / 2
	// batchBytesMax bounds the size of a message with more than one write.
	batchBytesMax = 2 << 20
)

// outbox lists the streams of one principal that have calls ready to be sent. The forwarder's mutex guards it.
type outbox struct {
	// ready is served round-robin: after sending a message, a stream goes to the end of the list.
	ready []*stream
	// inFlight and inFlightBytes count the principal's calls in forwarder.sent.
	inFlight, inFlightBytes int
}

func (f *forwarder) outboxOf(principal string) *outbox {
	box := f.outboxes[principal]
	if box == nil {
		box = &outbox{}
		f.outboxes[principal] = box
	}
	return box
}

// dispatch starts the attempts that may start now, and returns the messages to send.
func (f *forwarder) dispatch() (messages []*message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, principal := range slices.Collect(maps.Keys(f.outboxes)) {
		box := f.outboxes[principal]
		messages = append(messages, f.dispatchOutbox(box)...)
		if len(box.ready) == 0 && box.inFlight == 0 {
			delete(f.outboxes, principal)
		}
	}
	return messages
}

// dispatchOutbox submits a principal's calls to this node, or puts them into messages for the leader. The writes of several
// streams can share a message. The caller holds mu, which is released temporarily.
func (f *forwarder) dispatchOutbox(box *outbox) (messages []*message) {
	var batch *message
	var postponed []*stream
	for n := len(box.ready); n > 0 && box.inFlight < inFlightMax; n-- {
		s := box.ready[0]
		box.ready[0] = nil
		box.ready = box.ready[1:]
		if len(s.waiting) > 0 && s.waiting[0].ordered() && f.term() == 0 {
			postponed = append(postponed, s) // a node would only refuse the write
			continue
		}
		if len(s.waiting) > 0 && !box.hasRoom(s.waiting[0]) {
			postponed = append(postponed, s)
			continue
		}
		f.submit(s)
		if term := f.term(); s.maySend(term) && box.hasRoom(s.waiting[0]) {
			s.term = term
			if term != f.serving || s.waiting[0].retried {
				s.term = 0
			}
			m := batch
			if m == nil || !s.waiting[0].ordered() || !m.hasRoom(s.waiting[0]) {
				m = &message{term: term}
				messages = append(messages, m)
			}
			if s.waiting[0].ordered() {
				batch = m
			}
			box.fill(m, s)
		}
		s.scheduled = false
		f.schedule(s)
	}
	box.ready = append(postponed, box.ready...)
	return messages
}

func (box *outbox) hasRoom(c *call) bool {
	return box.inFlightBytes < inFlightBytesMax || c.size() <= smallCall
}

// fill moves as many waiting calls of a stream into a message as it has room for.
func (box *outbox) fill(m *message, s *stream) {
	s.messages = append(s.messages, m)
	for s.hasNext() && m.hasRoom(s.waiting[0]) && box.hasRoom(s.waiting[0]) {
		c := s.start(false)
		m.calls = append(m.calls, c)
		m.bytes += c.size()
		box.inFlight++
		box.inFlightBytes += c.size()
	}
}

func (m *message) hasRoom(c *call) bool {
	return len(m.calls) == 0 || (len(m.calls) < api.MaxBatchParts && m.bytes+c.size() <= batchBytesMax)
}
