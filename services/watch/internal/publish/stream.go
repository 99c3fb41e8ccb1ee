package publish

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// stream performs the effects of one fanout.Stream.
type stream struct {
	*Streamer
	rules        *fanout.Stream
	subject      string
	body, header []byte // scratch
}

func (p *Streamer) newStream(poll delivery.Poll) *stream {
	p.Log.Info("publishing", "node", poll.Node, "after", poll.After)
	subscribed := func(subject string) bool { return p.Bus.SubscribedAt(poll.Node, subject) }
	return &stream{Streamer: p, rules: fanout.NewStream(p.Limits, poll, subscribed), subject: delivery.SubjectBatch(poll.Node)}
}

// run sends batches until ctx ends.
func (s *stream) run(ctx context.Context, polls <-chan delivery.Poll, backlog *backlog) {
	started, timer := time.Now(), time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case poll := <-polls:
			s.rules.Poll(poll)
		default:
		}
		log, changed := s.Latest()
		now := fanout.Instant(time.Since(started))
		switch batch, messages, request := s.rules.Next(log, now); {
		case batch != nil:
			s.send(batch, messages)
			backlog.advance(batch.Through)
		case request != nil:
			s.readStore(ctx, log, request)
		default:
			timer.Reset(time.Duration(s.rules.Due() - now))
			select {
			case poll := <-polls:
				s.rules.Poll(poll)
			case <-changed:
			case <-timer.C:
			case <-ctx.Done():
			}
		}
	}
}

// readStore fetches older events from any node, or else from the leader. It tells the node that receives this stream that the
// events are compacted only if the leader says so.
func (s *stream) readStore(ctx context.Context, log *fanout.Snapshot, request *kvpb.FeedRequest) {
	for _, subject := range []string{feed.SubjectAny, feed.SubjectLeader} {
		page, err := s.Ask(ctx, subject, request)
		if err == nil && s.rules.Stored(log, page) {
			return
		}
		if subject == feed.SubjectLeader && api.KindOf(err) == api.KindCompacted {
			s.send(s.rules.Compacted(log), nil)
		}
	}
	wait.Sleep(ctx, time.Duration(fanout.BeatEvery))
}

// announcedBytes is the size from which a batch of events is preceded by an empty batch that announces the size. The receiving
// node then allows more time for the transfer.
const announcedBytes = 64 << 10

func (s *stream) send(batch *delivery.Batch, messages []fanout.Message) {
	if batch.Size >= announcedBytes {
		s.send(&delivery.Batch{Stream: batch.Stream, Offset: batch.Offset, After: batch.After, Through: batch.After, Following: batch.Size}, nil)
	}
	s.body = batch.Append(s.body[:0])
	for _, m := range messages {
		if m.Header[api.HeaderEvent] != nil {
			s.Events.Add(1)
		}
		s.Nodes.Stamp(m.Header)
		m = fanout.WithinLimits(m, s.Bus.LeafLimitBelow)
		s.header = delivery.AppendHeader(s.header[:0], m.Header)
		s.body = delivery.Message{Subject: m.Subject, Header: s.header, Body: m.Body}.Append(s.body)
	}
	if err := s.Nodes.Publish(s.subject, s.body); err != nil {
		s.Nodes.Fail(fmt.Errorf("send a batch of events: %w", err))
	}
	if cap(s.body) > 4*fanout.BatchBytes {
		s.body = nil
	}
}
