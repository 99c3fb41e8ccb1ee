package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/tests/harness"
)

// The fan-out gets events without polling for each.
func TestFanoutStreams(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1})
	ctx, cl, fanout := bounded(t), c.Client(), c.Fanouts[0]
	bus := must.Get(natsbus.StartClient(natsbus.ClientConfig{
		Name: "observer", ClusterName: "kvorum", RouteListen: "127.0.0.1:0", Routes: strings.Split(fanout.Flag("--routes"), ","),
		Secret: string(must.ReadFile(t, fanout.Flag("--secret-file"))),
	}))
	defer bus.Close()
	polls := must.Get(must.Get(bus.Internal()).SubscribeSync(feed.SubjectLeader))
	w := must.Get(cl.Watch(ctx, client.Key("/a")))
	must.Get(polls.NextMsgWithContext(ctx)) // the observer has a route to the fan-out
	c.Until("far fewer polls than events", func(context.Context) bool {
		const events = 20
		before, _, _ := polls.Pending()
		for range events {
			put := must.Get(cl.Put(ctx, "/a", nil))
			if got := must.Get(w.Next(ctx)); got.Events[0].KV.ModRevision != put.Revision {
				t.Fatalf("got %v, want revision %d", got, put.Revision)
			}
		}
		after, _, _ := polls.Pending()
		return after-before < events/4
	})
}
