package natskv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

func TestBehindHub(t *testing.T) {
	t.Parallel()
	// The link's own account without users, and an importing account with them.
	for account, login := range map[string]string{hubtest.Link(0): "", hubtest.App: "root:root"} {
		t.Run(account, func(t *testing.T) {
			t.Parallel()
			c := start(t, harness.Options{Nodes: 1, Doors: true, OwnUsers: true, NodeFlags: []string{"--nats-kv-domain", "store", "--leaf-max-payload-bytes", "1MiB"}})
			native := c.Client()
			if login != "" {
				native = enableUsers(t, c)
			}
			flags := []string{"--nats-kv-domain", "store", "--keep-jetstream"}
			hub := hubtest.Start(t, hubtest.Options{Servers: 1, Stores: []hubtest.Store{{Cluster: c, Login: login, Prefix: "a", Flags: flags}}, Config: "max_payload: 1MB"})
			ctx, nc := waittest.Context(t), hub.Conn(account, 0, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			settings := jetstream.KeyValueConfig{Bucket: "b"}
			js := must.In(t).Get(jetstream.NewWithDomain(nc, "store"))
			kv := retried(t, func(ctx context.Context) (jetstream.KeyValue, error) { return js.CreateKeyValue(ctx, settings) })
			own := bucketOf(t, nc, settings) // the hub's JetStream has a bucket of the same name
			put(t, own, "hub", "1")

			w := watch(t, kv, ">")
			expect(t, w, "current")
			for i := range 8 { // flow control crosses the link
				value := fmt.Sprint(i, strings.Repeat("v", 500_000))
				put(t, kv, "a", value)
				expect(t, w, "a="+value)
			}
			if got := must.In(t).Get(native.Get(ctx, "/b/a")); got.Version != 8 {
				t.Fatalf("8 puts took effect %d times", got.Version)
			}
			if _, err := own.Get(ctx, "a"); !errors.Is(err, jetstream.ErrKeyNotFound) {
				t.Fatalf("the hub's own bucket: %v", err)
			}
			messages := must.In(t).Get(must.In(t).Get(js.OrderedConsumer(ctx, "KV_b", jetstream.OrderedConsumerConfig{})).Messages())
			if m := must.In(t).Get(messages.Next(jetstream.NextContext(ctx))); m.Subject() != "$KV.b.a" {
				t.Fatalf("pulled %s", m.Subject())
			}
			messages.Stop()
			durable := must.In(t).Get(js.CreateConsumer(ctx, "KV_b", jetstream.ConsumerConfig{Durable: "d"}))
			must.OK(t, must.In(t).Get(pullOne(durable)).DoubleAck(ctx))
			if info := must.In(t).Get(durable.Info(ctx)); info.NumAckPending != 0 || info.AckFloor.Consumer != 1 {
				t.Fatalf("after an acknowledgement: %+v", info)
			}

			// A value that the hub cannot take gives errors, and leaves the link alone.
			must.In(t).Get(native.Put(ctx, "/b/large", make([]byte, 1<<20+1)))
			expect(t, w, "closed")
			if _, err := kv.Get(ctx, "large"); err == nil || !strings.Contains(err.Error(), "max_payload") {
				t.Errorf("a get of a large value: %v", err)
			}
			if _, failure := ask(t, nc, &nats.Msg{Subject: "$JS.store.API.STREAM.MSG.GET.KV_b", Data: []byte(`{"last_by_subj":"$KV.b.large"}`)}); !strings.HasPrefix(failure, "10054") {
				t.Errorf("the same as JSON: %q", failure)
			}
			if keys := must.In(t).Get(kv.Keys(ctx)); len(keys) != 2 {
				t.Errorf("keys: %v", keys)
			}
			if log := hub.Servers[0].Log(); strings.Contains(strings.ToLower(log), "maximum payload") {
				t.Errorf("the link was cut:\n%s", log)
			}
		})
	}
}

// The store's buckets do not need the hub's JetStream.
func TestBehindHubWithoutJetStream(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1, Doors: true, OwnUsers: true, NodeFlags: []string{"--nats-kv-domain", "store"}})
	hub := hubtest.Start(t, hubtest.Options{Servers: 1, Stores: []hubtest.Store{{Cluster: c, Flags: []string{"--nats-kv-domain", "store", "--inbox-prefixes", "re.app"}}}})
	for _, account := range []string{hubtest.Link(0), hubtest.App} {
		js := must.In(t).Get(jetstream.NewWithDomain(hub.Conn(account, 0), "store"))
		kv := retried(t, func(ctx context.Context) (jetstream.KeyValue, error) {
			return js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: account})
		})
		w := watch(t, kv, ">")
		expect(t, w, "current")
		put(t, kv, "a", "1")
		expect(t, w, "a=1")
	}

	// A client with its own inbox prefix lists the keys if the hub imports that prefix, and otherwise gets an error.
	keys := func(prefix string) ([]string, error) {
		ctx := waittest.Context(t)
		js := must.In(t).Get(jetstream.NewWithDomain(hub.Conn(hubtest.App, 0, nats.CustomInboxPrefix(prefix)), "store"))
		return must.In(t).Get(js.KeyValue(ctx, hubtest.App)).Keys(ctx)
	}
	must.DeepEqual(t, must.In(t).Get(keys("re.app")), []string{"a"})
	if _, err := keys("re.other"); err == nil || !strings.Contains(err.Error(), "--inbox-prefixes") {
		t.Errorf("with a prefix that is not imported: %v", err)
	}

	// Some clients subscribe only after they have created the consumer.
	nc := hub.Conn(hubtest.App, 0, nats.CustomInboxPrefix("re.app"))
	create := `{"stream_name":"KV_APP","config":{"deliver_subject":"re.app.late","flow_control":true,"idle_heartbeat":5000000000,"max_deliver":1,"ack_policy":"none"}}`
	_, failure := ask(t, nc, &nats.Msg{Subject: "$JS.store.API.CONSUMER.CREATE.KV_APP", Data: []byte(create)})
	must.Equal(t, failure, "")
}
