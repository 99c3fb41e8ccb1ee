package hub

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// Nothing that the hub's JetStream or another service sends for a client becomes a write.
func TestLeafRequireReply(t *testing.T) {
	for name, login := range map[string]string{"anonymous": "", "user": "root:root"} {
		t.Run(name, func(t *testing.T) {
			ctx := begin(t)
			c := harness.Start(t, harness.Options{Nodes: 1, Doors: true, NatsKV: true, OwnUsers: true})
			node, direct := c.Nodes[0], c.Client()
			if login != "" {
				direct = c.EnableUsers()
			}
			store := hubtest.Store{Cluster: c, Login: login, Flags: []string{"--nats-kv-domain", "kvorum", "--keep-jetstream"}}
			h := hubtest.Start(t, hubtest.Options{Servers: 1, Stores: []hubtest.Store{store}, Config: steady})
			nc := h.Conn(hubtest.App, 0)
			bucket := must.In(t).Get(must.In(t).Get(jetstream.NewWithDomain(nc, "kvorum")).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"}))
			exists := func(key string) bool {
				_, err := direct.Get(ctx, key)
				return err == nil
			}
			c.AwaitPut("the first write", direct, "/plain", nil)

			js := must.In(t).Get(jetstream.New(nc))
			stream := must.In(t).Get(js.CreateStream(ctx, jetstream.StreamConfig{
				Name: "own", Subjects: []string{"own"}, AllowDirect: true, RePublish: &jetstream.RePublish{Source: "own", Destination: "kv.put.forged.republish"},
			}))
			must.In(t).Get(js.Publish(ctx, "own", []byte("forged")))
			must.OK(t, nc.PublishRequest("$JS.API.DIRECT.GET.own.own", "kv.put.forged.get", nil))
			must.In(t).Get(nc.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) }))
			for _, reply := range []string{"kv.put.forged.service", "kv.delete.plain"} {
				must.OK(t, nc.PublishRequest("echo", reply, nil))
			}
			must.OK(t, nc.Publish("$JS.kvorum.API.$KV.b.forged", nil))
			for _, subject := range []string{"kv.put.forged.republish", "kv.put.forged.get", "kv.put.forged.service", "kv.delete.plain", "$KV.b.forged"} {
				node.AwaitLog("subject=" + subject)
			}
			pushed := must.In(t).Get(nc.SubscribeSync("kv.put.forged.push"))
			must.In(t).Get(stream.CreatePushConsumer(ctx, jetstream.ConsumerConfig{DeliverSubject: pushed.Subject}))
			must.In(t).Get(pushed.NextMsgWithContext(ctx))

			// Requests pass, and so do the plain publishes of a client at the node.
			request(ctx, t, nc, "kv.put.asked", "")
			must.In(t).Get(bucket.Create(ctx, "forged", nil))
			must.OK(t, direct.Conn().Publish("kv.put.direct", nil))
			c.Until("a plain publish at the node", func(context.Context) bool { return exists("/direct") })
			if list := string(request(ctx, t, nc, api.SubjectList, "").Data); strings.Contains(list, `"/forged`) || !exists("/plain") {
				t.Errorf("the store has %s", list)
			}
			c.Until("the report of the dropped publishes", func(context.Context) bool {
				status := harness.Run(t, "kvorum", "status", "--server", c.URLs[0], "--secret-file", node.Flag("--secret-file"), "-o", "json")
				return strings.Contains(status, "publishes from leaf links were dropped")
			})

			node.Restart("--leaf-require-reply=false")
			h.Await()
			c.Until("a plain publish without the setting", func(context.Context) bool {
				return nc.Publish("kv.put.allowed", nil) == nil && exists("/allowed")
			})
		})
	}
}
