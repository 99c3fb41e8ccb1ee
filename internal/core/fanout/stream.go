package fanout

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mutant"
)

const (
	// streamWindow bounds the bytes of a stream that the node has not acknowledged. One batch may exceed it.
	streamWindow = 4 << 20
	// messageOverhead stands for the headers of a message in the size of a batch.
	messageOverhead = 256
	// omittedEvery is the shortest interval between batches that have only omitted events.
	omittedEvery = 20 * millisecond
	// StreamExpiry is how long a fan-out keeps a stream after the node's last poll.
	StreamExpiry = 10_000 * millisecond
)

// Stream is the fan-out's side of the delivery to one node. It belongs to one goroutine, which calls Next after every change
// of the log, after Poll and Stored, and at Due.
type Stream struct {
	sequencer *sequencer
	poll      delivery.Poll  // the newest
	batch     delivery.Batch // the next, as far as it is filled
	sentAt    Instant
	beatAt    Instant // when the next beat is due
}

// NewStream begins the stream that a poll asks for. subscribed says whether the node has a subscriber of a subject. It may be
// out of date, because the node checks what is omitted.
func NewStream(l Limits, poll delivery.Poll, subscribed func(subject string) bool) *Stream {
	s := &Stream{poll: poll, batch: delivery.Batch{Stream: poll.Stream, After: poll.After}}
	start := poll.After
	if mutant.Is(mutant.StreamRepeats) {
		start = position.End(max(start.Revision-1, 0))
	}
	s.sequencer = newSequencer(l, start, func(subject string) bool {
		mustSend := s.poll.All && strings.HasPrefix(subject, api.SubjectWatch)
		return mustSend || subscribed(subject)
	})
	s.sequencer.epoch, s.sequencer.sequence = delivery.Epoch, poll.Stream
	return s
}

// Poll takes a further poll for this stream.
func (s *Stream) Poll(poll delivery.Poll) { s.poll = poll }

// Due returns when Next has a batch even if nothing else happens.
func (s *Stream) Due() Instant {
	if len(s.batch.Omitted) > 0 {
		return min(s.beatAt, s.sentAt+omittedEvery)
	}
	return s.beatAt
}

// Next returns a batch to send, and must then be called again. Otherwise it may return a request for events that the log
// does not have. Send that to the nodes, and pass the answer to Stored, or call Compacted.
func (s *Stream) Next(log *Snapshot, now Instant) (batch *delivery.Batch, messages []Message, request *kvpb.FeedRequest) {
	p, due := s.sequencer, now >= s.beatAt
	if mutant.Is(mutant.TakeoverForgets) && s.beatAt == 0 {
		p.add(nil, log.Through())
	}
	if due {
		s.beatAt = now + BeatEvery
		// A client that asks after a progress message must get an answer that reaches the node's position.
		if s.poll.HasLeader && !p.queue.fed.After(log.Through()) {
			p.beat()
		}
	}
	for request == nil && s.batch.Size < BatchBytes && s.batch.Offset-s.poll.Received < streamWindow {
		if len(p.fill()) > 0 {
			messages = s.take(messages)
		} else if log.Through().After(p.queue.fed) {
			request = s.read(log)
		} else {
			break
		}
	}
	if !due && len(messages) == 0 && s.batch.Size < BatchBytes && now < s.Due() {
		return nil, nil, request
	}
	if mutant.Is(mutant.BatchReversed) {
		slices.Reverse(messages)
	}
	done := s.batch
	done.Through = later(done.After, p.through)
	s.batch = delivery.Batch{Stream: done.Stream, Offset: done.Offset + done.Size, After: done.Through}
	if len(done.Omitted) > 0 {
		s.sentAt = now
	}
	return &done, messages, nil
}

// take moves the sequencer's batch to that of the stream.
func (s *Stream) take(messages []Message) []Message {
	out := &s.sequencer.out
	for i, m := range out.messages {
		if m.Subject == "" {
			m.Subject = api.SubjectWatch + out.places[i].tokens
			s.batch.Omitted = append(s.batch.Omitted, m.Subject)
		} else {
			messages = append(messages, m)
			s.batch.Size += int64(messageOverhead + len(m.Body))
		}
		s.batch.Size += int64(len(m.Subject))
	}
	s.sequencer.done()
	return messages
}

// read gives the sequencer the next events of the log, or returns the request for them. Only the store knows whether a
// compacted value has been purged.
func (s *Stream) read(log *Snapshot) *kvpb.FeedRequest {
	after := s.sequencer.queue.fed
	page, ok := log.view.History(Query{Since: after, Limit: HistoryEvents, Bytes: BatchBytes})
	if !ok || log.checkCompacted(page.Events) != nil {
		return &kvpb.FeedRequest{After: position.Wire(after)}
	}
	s.sequencer.add(page.Events, page.Through)
	return nil
}

// Stored takes the answer to the request of Next, and reports whether it has anything new. The stream never gets ahead of the log.
func (s *Stream) Stored(log *Snapshot, page *kvpb.FeedResponse) bool {
	before, events := s.sequencer.queue.fed, page.Events
	for len(events) > 0 && position.Of(events[len(events)-1]).After(log.Through()) {
		events = events[:len(events)-1]
	}
	s.sequencer.add(events, earlier(position.Clamped(page.Through), log.Through()))
	return s.sequencer.queue.fed.After(before)
}

// Compacted returns the last batch of a stream whose next events the store no longer has.
func (s *Stream) Compacted(log *Snapshot) *delivery.Batch {
	b := s.batch
	return &delivery.Batch{Stream: b.Stream, Offset: b.Offset, After: b.After, Through: log.Through(), Compacted: true}
}
