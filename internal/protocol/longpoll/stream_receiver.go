package longpoll

import (
	"context"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// StreamReceiver is the fan-out's side of a stream, in which a node answers one poll for events with several pages. Only one goroutine
// may send polls through a StreamReceiver, and those polls may differ only in their positions.
type StreamReceiver struct {
	Conn *nats.Conn

	inbox *nats.Subscription
	next  string // the position after which the open stream's next page begins; empty without a stream
	reset atomic.Bool
}

// Reset makes the next poll open a new stream. Any goroutine may call it.
func (r *StreamReceiver) Reset() { r.reset.Store(true) }

// Close abandons the open stream.
func (r *StreamReceiver) Close() {
	if r.inbox != nil {
		_ = r.inbox.Unsubscribe() // fails only if the connection is closed
	}
	r.inbox, r.next = nil, ""
}

// Poll returns the reply to the FeedRequest in m. If the next page of the open stream starts at the request's position, Poll
// takes that page without sending the request. Otherwise it opens a new stream.
func (r *StreamReceiver) Poll(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	var poll kvpb.FeedRequest
	if err := proto.Unmarshal(m.Data, &poll); err != nil {
		return nil, err
	}
	after := positionText(poll.After)
	for first := r.reset.Swap(false) || r.next != after; ; first = true {
		if first {
			if err := r.open(m); err != nil {
				return nil, err
			}
		}
		reply, err := r.inbox.NextMsgWithContext(ctx)
		if err != nil {
			r.Close()
			return nil, err
		}
		// An error reply has no position, and is accepted only from a stream that was just opened.
		if got := reply.Header.Get(headerAfter); got == after || (first && got == "") {
			r.next = reply.Header.Get(headerNext)
			return reply, nil
		}
	}
}

func (r *StreamReceiver) open(m *nats.Msg) (err error) {
	r.Close()
	m.Reply = r.Conn.NewInbox()
	m.Header.Set(headerStream, "1")
	if r.inbox, err = r.Conn.SubscribeSync(m.Reply); err != nil {
		return err
	}
	return r.Conn.PublishMsg(m)
}
