package cluster

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	busidentity "github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/tests/harness"
)

// anyFanOut announces a fan-out that does not know its cluster yet.
type anyFanOut struct{}

func (anyFanOut) Announced() busidentity.Identity {
	return busidentity.Identity{Kind: busidentity.FanOut}
}
func (anyFanOut) Met(busidentity.Identity) {}

// observe joins the bus as a fan-out does, and returns a connection in the internal account.
func observe(t *testing.T, fanout *harness.Process) *nats.Conn {
	t.Helper()
	bus := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{
		Name: "observer", ClusterName: "kvorum", RouteListen: "127.0.0.1:0", Routes: strings.Split(fanout.Flag("--routes"), ","),
		Secret: string(must.ReadFile(t, fanout.Flag("--secret-file"))), Cluster: anyFanOut{},
	}))
	t.Cleanup(bus.Close)
	return must.In(t).Get(bus.Internal())
}

// The fan-out gets events without polling for each.
func TestFanoutStreams(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1})
	ctx, cl, fanout := bounded(t), c.Client(), c.Fanouts[0]
	polls := must.In(t).Get(observe(t, fanout).SubscribeSync(feed.SubjectLeader))
	w := must.In(t).Get(cl.Watch(ctx, client.Key("/a")))
	must.In(t).Get(polls.NextMsgWithContext(ctx)) // the observer has a route to the fan-out
	c.Until("far fewer polls than events", func(context.Context) bool {
		const events = 20
		before, _, _ := polls.Pending()
		for range events {
			put := must.In(t).Get(cl.Put(ctx, "/a", nil))
			if got := must.In(t).Get(w.Next(ctx)); got.Events[0].KV.ModRevision != put.Revision {
				t.Fatalf("got %v, want revision %d", got, put.Revision)
			}
		}
		after, _, _ := polls.Pending()
		return after-before < events/4
	})
}

// To tell which ranges have changed before its start, a fan-out reads no values. On a narrow link they would not arrive in time.
func TestBackfillReadsNoValues(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, cl, fanout := bounded(t), c.Client(), c.Fanouts[0]
	value := bytes.Repeat([]byte("x"), 100_000)
	revision := must.In(t).Get(cl.Put(ctx, "/large", value)).Revision
	fanout.Restart()
	observer := observe(t, fanout)
	polls, reads := must.In(t).Get(observer.SubscribeSync(feed.SubjectLeader)), must.In(t).Get(observer.SubscribeSync(feed.SubjectAny))
	must.OK(t, observer.Flush())
	for range 2 { // the second poll is sent after both subscriptions have reached the fan-out
		must.In(t).Get(polls.NextMsgWithContext(ctx))
	}

	since := position.Wire(api.End(revision - 1))
	request := &kvpb.SyncRequest{Ranges: []*kvpb.SyncRange{{Key: []byte("/quiet"), Since: since}, {Key: []byte("/large"), Since: since}}}
	c.Until("only /large has changed", func(ctx context.Context) bool {
		var reply kvpb.SyncResponse
		return cl.Call(ctx, api.SubjectSync, request, &reply) == nil && slices.Equal(reply.Changed, []int64{1})
	})
	var page kvpb.FeedResponse
	for len(page.Events) == 0 {
		m := must.In(t).Get(reads.NextMsgWithContext(ctx))
		reply := must.In(t).Get(observer.RequestMsgWithContext(ctx, &nats.Msg{Subject: feed.SubjectLeader, Header: m.Header, Data: m.Data}))
		must.OK(t, proto.Unmarshal(reply.Data, &page))
	}
	if kv := page.Events[0].Kv; string(kv.Key) != "/large" || len(kv.Value) > 0 {
		t.Errorf("the fan-out has read %s with %d bytes, want /large without its value", kv.Key, len(kv.Value))
	}
	w := must.In(t).Get(cl.Watch(ctx, client.Key("/large"), client.From(revision)))
	if got := must.In(t).Get(w.Next(ctx)).Events[0].KV.Value; !bytes.Equal(got, value) {
		t.Errorf("a watch then gets %d bytes, want %d", len(got), len(value))
	}
}
