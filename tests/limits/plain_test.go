package limits

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A write without a reply subject cannot be refused. So its publisher is paused, and the user's other connections are not.
func TestPublisherOverItsRateIsPausedAndLosesNothing(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{NatsKV: true, Doors: true, OwnUsers: true, NodeFlags: []string{"--leaf-require-reply=false"}})
	leader := c.Leader()
	root := withUsers(c, "native", "keyvalue", "hub")
	follower := (leader + 1) % 3
	for _, way := range []struct {
		user, subject string
		node          int
	}{{"native", "kv.put.native.", follower}, {"keyvalue", "$KV.keyvalue.", leader}, {"hub", "kv.put.hub.", follower}} {
		t.Run(way.user, func(t *testing.T) {
			ctx, other := waittest.Context(t), connect(t, c, way.node, way.user)
			must.In(t).Get(must.In(t).Get(jetstream.New(root.Conn())).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: way.user}))
			limit(t, root, way.user, &client.Limits{Rate: 20})
			stored := func() int64 {
				return must.In(t).Get(root.Range(ctx, client.Prefix("/"+way.user+"/"), client.CountOnly())).Count
			}
			must.In(t).Get(other.Range(ctx, client.Prefix("/"), client.CountOnly())) // its node then knows the limit

			address := c.URLs[way.node]
			if way.user == "hub" {
				link := &url.URL{Scheme: "nats-leaf", Host: c.Leafs[way.node], User: url.UserPassword(way.user, way.user)}
				address = natstest.Start(t, &server.Options{LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{link}}}}}).ClientURL()
			}
			nc := mustconnect.NATS(t, address, nats.UserInfo(way.user, way.user))
			c.Until("the way to the store", func(context.Context) bool { return must.Err(nc.Request("kv.get.none", nil, time.Second)) == nil })

			// The publisher sends a burst whenever the last one is stored. Each is worth half a minute, so that can go on only until
			// the node pauses it. A burst that is not stored although the node still reads is lost. A leaf link is not paused for so few.
			const burst, total = 600, 6000
			var sent int64
			for paused := false; !paused && (way.user != "hub" || sent < 2*burst); {
				if sent == total {
					t.Fatal("the publisher is not paused")
				}
				for range burst {
					must.OK(t, nc.Publish(fmt.Sprint(way.subject, sent), []byte("v")))
					sent++
				}
				waittest.Until(t, "the burst, or a pause", func() bool {
					paused = way.user != "hub" && nc.FlushTimeout(time.Second) != nil
					return paused || stored() == sent
				})
			}
			reply := must.In(t).Get(other.Conn().Request("kv.put.other", nil, waittest.Timeout))
			must.Equal(t, reply.Header.Get("Kv-Error"), "")

			limit(t, root, way.user, &client.Limits{Rate: 1_000_000})
			waittest.Until(t, "all writes", func() bool { return stored() == sent })
		})
	}
}
