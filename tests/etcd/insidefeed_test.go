package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/micro"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// A follower answers its own gateway's polls for events, and the watch continues under a new leader.
func TestGatewayFollowsItsNode(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	ctx, leader := waittest.Context(t), c.Leader()
	follower := (leader + 1) % 3
	native := c.ClientOf(follower)
	client := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd[follower : follower+1], Logger: zap.NewNop()}))
	defer client.Close()
	events := client.Watch(ctx, "k", clientv3.WithCreatedNotify())
	<-events
	putAndReceive := func() {
		revision := try(client.Put(ctx, "k", "v")).must(t).Header.Revision
		if got := <-events; len(got.Events) != 1 || got.Events[0].Kv.ModRevision != revision {
			t.Fatalf("got %v, want the event of revision %d", got, revision)
		}
	}
	c.Until("polls that the follower has answered", func(context.Context) bool {
		putAndReceive()
		var stats micro.Stats
		reply := try(native.Conn().RequestWithContext(ctx, fmt.Sprint("$SRV.STATS.kvorum-node.node-", follower+1), nil)).must(t)
		must.OK(t, json.Unmarshal(reply.Data, &stats))
		for _, e := range stats.Endpoints {
			if e.Name == "feed-leader" {
				return e.NumRequests-e.NumErrors >= 5
			}
		}
		return false
	})
	c.Nodes[leader].Kill()
	c.AwaitPut("a new leader", native, "other", nil)
	putAndReceive()
}
