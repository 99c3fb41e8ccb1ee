package limits

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Without authentication, the busiest client of each API comes first, whichever node is asked.
func TestCulprit(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Gateways: 1, Inside: true, NatsKV: true, OwnUsers: true})
	ctx, operator := t.Context(), connect(t, c, 2, "")
	busiest := func(what string, match func(*kvpb.ConnectionUsage) bool) string {
		return listed(c, operator, what, func(rank int, c *kvpb.ConnectionUsage) bool { return rank == 0 && match(c) }).Id
	}

	native := connect(t, c, 1, "", nats.Name("leaks leases"))
	stop := repeat(t, func(ctx context.Context) {
		_, _ = native.GrantLease(ctx, time.Hour, client.LeaseID(1+time.Now().UnixNano()%3))
	})
	id := busiest("the NATS client", func(c *kvpb.ConnectionUsage) bool {
		return c.Name == "leaks leases" && c.Usage.Leases == 3 && c.Usage.Requests > 0
	})
	out := harness.Run(t, "kvorum", "--server", c.URLs[0], "clients")
	t.Log(out)
	if !strings.Contains(out, id) || slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool { return utf8.RuneCountInString(line) > 80 }) {
		t.Errorf("kvorum clients does not show %s in 80 columns", id)
	}
	stop()
	harness.Run(t, "kvorum", "--server", c.URLs[0], "clients", "close", id)
	c.Until("a reconnect", func(context.Context) bool { return native.Conn().Stats().Reconnects > 0 })
	// A node's first connections are its own, but a client can connect before or between them.
	for _, gone := range []string{id, "node-1:1", "node-1:2", "node-1:3", "none:5", "none.etcd:5"} {
		if gone != id && strings.Contains(out, gone+" ") {
			continue
		}
		if err := operator.Disconnect(ctx, gone); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("closing %s: %v", gone, err)
		}
	}

	bucket := must.In(t).Get(must.In(t).Get(jetstream.New(connect(t, c, 0, "", nats.Name("bucket")).Conn())).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"}))
	stop = repeat(t, func(ctx context.Context) { _, _ = bucket.Get(ctx, "a") })
	busiest("the KeyValue client", func(c *kvpb.ConnectionUsage) bool { return c.Name == "bucket" && c.Usage.Requests > 0 })
	stop()

	etcd := connectEtcd(t, c, "")
	must.In(t).Get(etcd.Grant(ctx, 3600))
	stop = repeat(t, func(ctx context.Context) { _, _ = etcd.Get(ctx, "a") })
	id = busiest("the etcd client", func(c *kvpb.ConnectionUsage) bool {
		return c.Kind == "etcd" && c.Usage.Requests > 0 && c.Usage.Leases == 1
	})
	c.Until("the etcd client to be closed", func(ctx context.Context) bool {
		return errors.Is(operator.Disconnect(ctx, id), client.ErrNotFound) // at the second attempt
	})
	busiest("its new connection", func(c *kvpb.ConnectionUsage) bool { return c.Kind == "etcd" && c.Id != id })
	stop()

	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	c.Until("the list without a quorum", func(ctx context.Context) bool {
		resp, _ := operator.Clients(ctx, nil)
		return slices.Equal(resp.GetUnanswered(), []string{"node-1", "node-2"})
	})
}
