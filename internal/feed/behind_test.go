package feed

import (
	"context"
	"sync/atomic"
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

// backlog answers on both subjects after a round trip. Each revision overwrites a large value.
type backlog struct {
	revision          int64
	polls, firstPolls atomic.Int64
}

func (b *backlog) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	const valueBytes, roundTrip = 400_000, besideAfter * 9 / 10
	poll := new(kvpb.FeedRequest)
	if err := proto.Unmarshal(m.Data, poll); err != nil {
		return nil, err
	}
	if b.polls.Add(1); m.Subject == Public.First {
		b.firstPolls.Add(1)
	}
	after := poll.GetAfter().GetRevision()
	through := min(after+max(1, poll.MaxBytes/(2*valueBytes)), b.revision)
	page := &kvpb.FeedResponse{Revision: b.revision, Through: Wire(End(through))}
	for revision := after + 1; revision <= through; revision++ {
		kv := &kvpb.KeyValue{ModRevision: revision, Value: make([]byte, valueBytes)}
		page.Events = append(page.Events, &kvpb.Event{Kv: kv, PrevKv: kv, Last: true})
	}
	longpoll.Withhold(page, poll, m.Header)
	wait.Sleep(ctx, roundTrip)
	return &nats.Msg{Data: must.OrPanic(proto.Marshal(page))}, ctx.Err()
}

// One writer adds up to one event per round trip, so a follower needs clearly fewer polls than events.
func TestCatchesUpBehindLargeValues(t *testing.T) {
	for name, narrow := range map[string]time.Duration{"wide link": 0, "narrow link": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const events = 60
				b := &backlog{revision: 1 + events}
				f := NewFollower(b, Public, End(1), nil)
				f.PrevKV, f.narrowUntil = true, time.Now().Add(narrow)
				for got := 0; got < events; {
					got += len(must.In(t).Get(f.next(t.Context())).Events)
				}
				if b.polls.Load() > events*2/3 {
					t.Errorf("%d polls for %d events", b.polls.Load(), events)
				}
				if b.firstPolls.Load() < 2 {
					t.Error("the leader did not hear of the follower's progress")
				}
				before := b.firstPolls.Load()
				if must.In(t).Get(f.next(t.Context())); b.firstPolls.Load() == before {
					t.Error("after catching up, the follower does not ask the leader")
				}
			})
		})
	}
}
