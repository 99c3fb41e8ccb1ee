package fanout

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	// streamWindow bounds the bytes of a stream that the node has not acknowledged yet. One batch may exceed it.
	streamWindow = 4 << 20
	// messageOverhead is the estimated size of a message's headers, for the size of a batch.
	messageOverhead = 256
	// omittedEvery is the shortest interval between batches that contain no messages, and only list the subjects of events
	// without a subscriber.
	omittedEvery = 20 * millisecond
	// StreamExpiry is how long a fan-out keeps a stream after the node's last poll.
	StreamExpiry = 10_000 * millisecond
)

// Stream is the fan-out's side of the delivery to one node. It belongs to one goroutine, which calls Next after every change of
// the log, after each call of Poll or Stored, and at the time that Due returns.
type Stream struct {
	sequencer *sequencer
	poll      delivery.Poll  // the node's newest poll
	batch     delivery.Batch // the batch that is being filled
	sentAt    Instant
	beatAt    Instant // when the next heartbeat is due
}

// NewStream begins the stream that a node's poll asks for. subscribed says whether the node has a subscriber of a subject. Its
// answer may be out of date, because each batch lists the subjects that it omits, and the node checks them.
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

// Poll records a later poll for this stream, which acknowledges batches.
func (s *Stream) Poll(poll delivery.Poll) { s.poll = poll }

// Due returns the time at which Next will have a batch even if nothing else happens.
func (s *Stream) Due() Instant {
	if len(s.batch.Omitted) > 0 {
		return min(s.beatAt, s.sentAt+omittedEvery)
	}
	return s.beatAt
}

// Next returns a batch to send, if one is ready, and must then be called again. Otherwise it may return a request for events that
// the log does not have. Send that request to the nodes and pass the answer to Stored, or call Compacted if the events are gone.
func (s *Stream) Next(log *Snapshot, now Instant) (batch *delivery.Batch, messages []Message, request *kvpb.FeedRequest) {
	p, due := s.sequencer, now >= s.beatAt
	if mutant.Is(mutant.TakeoverForgets) && s.beatAt == 0 {
		p.add(nil, log.Through())
	}
	if due {
		s.beatAt = now + BeatEvery
		// A progress message can make clients ask for history, and the answer must reach up to the node's position. So no
		// heartbeat starts while the stream is ahead of the fan-out's log.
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

// take appends the sequencer's pending messages to messages, and accounts for them in the stream's batch.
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

// read passes the next events of the log to the sequencer. It returns a request for the nodes instead if the log lacks the
// events, or if the events have values from compacted revisions. Only the nodes know whether such a value has been purged.
func (s *Stream) read(log *Snapshot) *kvpb.FeedRequest {
	after := s.sequencer.queue.fed
	page, ok := log.view.History(Query{Since: after, Limit: HistoryEvents, Bytes: BatchBytes})
	if !ok || log.checkCompacted(page.Events) != nil {
		return &kvpb.FeedRequest{After: position.Wire(after)}
	}
	s.sequencer.add(page.Events, page.Through)
	return nil
}

// Stored adds a node's answer to the request that Next returned, and reports whether the stream has advanced. Events beyond the
// log are dropped, so that they cannot take the stream ahead of the log.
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
