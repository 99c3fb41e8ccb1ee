package feed

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// narrowLink has one large event in every revision. The leader needs a second to send one, and the own
// node has those up to a revision.
type narrowLink struct {
	ownRevision int64
	crossed     int
}

func (l *narrowLink) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	poll := new(kvpb.FeedRequest)
	if err := proto.Unmarshal(m.Data, poll); err != nil {
		return nil, err
	}
	next := poll.GetAfter().GetRevision() + 1
	event := &kvpb.Event{Kv: &kvpb.KeyValue{ModRevision: next, Value: make([]byte, 200_000)}, Last: true}
	page := &kvpb.FeedResponse{Revision: next, Through: Wire(End(next)), Events: []*kvpb.Event{event}}
	switch {
	case m.Header.Get(longpoll.HeaderWithhold) != "":
		longpoll.Withhold(page, poll, m.Header)
	case m.Subject == Public.First:
		l.crossed++
		wait.Sleep(ctx, time.Second)
	case next > l.ownRevision:
		wait.Sleep(ctx, time.Duration(poll.WaitMillis)*time.Millisecond)
		page = &kvpb.FeedResponse{Revision: l.ownRevision, Through: poll.After}
	}
	return &nats.Msg{Data: must.OrPanic(proto.Marshal(page))}, ctx.Err()
}

func TestLargePagesAvoidANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &narrowLink{ownRevision: 10}
		f := NewFollower(link, Public, End(1), nil)
		events := 0
		for range 12 {
			events += len(must.In(t).Get(f.next(t.Context())).Events)
		}
		// The first event shows that the link is narrow, and one empty page that the own node lags.
		if events != 11 || link.crossed != 3 {
			t.Errorf("%d of %d events crossed the link, want 3 of 11", link.crossed, events)
		}
	})
}
