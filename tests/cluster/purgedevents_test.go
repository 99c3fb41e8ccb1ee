package cluster

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func purgeAndCompact(t testing.TB, ctx context.Context, cl *client.Client, key string) {
	must.In(t).Get(cl.Compact(ctx, must.In(t).Get(cl.Purge(ctx, client.Key(key))).CompactTo, false))
}

// The batches that a paused fan-out has yet to send can have a value that is purged meanwhile.
func TestPurgedValueReachesNoLaterSubscriber(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, cl := bounded(t), c.Client()
	early := must.In(t).Get(cl.Conn().SubscribeSync("kvwatch.port"))
	must.In(t).Get(cl.Put(ctx, "/port", []byte("80")))
	expectValues(ctx, t, []*nats.Subscription{early}, "80")
	c.Fanouts[0].Signal(syscall.SIGSTOP)
	must.In(t).Get(cl.Put(ctx, "/token", []byte("by mistake")))
	must.In(t).Get(cl.Put(ctx, "/token", []byte("harmless")))
	purgeAndCompact(t, ctx, cl, "/token")
	nc := c.Client().Conn()
	late := must.In(t).Get(nc.SubscribeSync("kvwatch.token"))
	must.OK(t, nc.Flush())
	c.Fanouts[0].Signal(syscall.SIGCONT)
	c.Until("a later event", func(ctx context.Context) bool {
		_, _ = cl.Put(ctx, "/token", []byte("later")) // it may meet the disconnection
		pending, _, _ := late.Pending()
		return pending > 0
	})
	if m := must.In(t).Get(late.NextMsgWithContext(ctx)); string(m.Data) == "by mistake" {
		t.Error("the purged value has arrived")
	}
}

func TestPurgesAndFailoversDisconnectNoSubscriber(t *testing.T) {
	t.Parallel()
	// With this timeout, a busy machine does not make a node send its clients away.
	c := harness.Start(t, harness.Options{Fanouts: 2, NatsKV: true, NodeFlags: []string{"--election-timeout", "3s"}})
	old := c.Leader()
	ctx, cl := bounded(t), c.ClientOf((old+1)%3)
	var subs []*nats.Subscription
	conns := []*nats.Conn{cl.Conn(), c.ClientOf((old + 2) % 3).Conn()}
	for _, nc := range conns {
		subs = append(subs, must.In(t).Get(nc.SubscribeSync("kvwatch.a")))
		must.In(t).Get(nc.SubscribeSync("kvwatch.b.>"))
		must.OK(t, nc.Flush())
	}
	put := func(value string) {
		must.In(t).Get(cl.Put(ctx, "/a", []byte(value)))
		expectValues(ctx, t, subs, value)
	}
	bucket := must.In(t).Get(must.In(t).Get(jetstream.New(cl.Conn())).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"}))
	for i := range 10 {
		must.In(t).Get(bucket.PutString(ctx, "k", "purged at once"))
		must.OK(t, bucket.Purge(ctx, "k"))
		put(fmt.Sprint(i))
		put("harmless")
		purgeAndCompact(t, ctx, cl, "/a")
	}
	for _, p := range []*harness.Process{c.Nodes[old], c.Fanouts[0]} {
		p.Kill()
		put("without " + p.Name)
	}
	for i, nc := range conns {
		if log := c.Nodes[(old+1+i)%3].Log(); nc.Stats().Reconnects > 0 || strings.Contains(log, "disconnected the subscribers") {
			t.Errorf("subscriber %d has reconnected %d times", i, nc.Stats().Reconnects)
		}
	}
}
