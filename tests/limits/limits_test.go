package limits

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// inDebt makes a user wait for days before its next write.
func inDebt(t *testing.T, root, cl *client.Client, user string) {
	t.Helper()
	limit(t, root, user, &client.Limits{WriteRate: 1})
	_, _ = cl.Put(t.Context(), "/debt", make([]byte, 500_000)) // a repeated attempt is refused
}

func TestLimits(t *testing.T) {
	t.Parallel()
	key := must.TempFile(t, "key", api.SecretToken("gateway", "a-secret-of-this-test-alone")) // the harness's
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Gateways: 1, GatewayFlags: []string{"--secret-file", key}, NatsKV: true, Doors: true, OwnUsers: true})
	root := withUsers(c, "writer", "batcher", "lessee", "dialer", "watcher", "consumer", "worker", "etcd")
	must.In(t).Get(must.In(t).Get(jetstream.New(root.Conn())).CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"}))

	t.Run("writes through all APIs", func(t *testing.T) {
		ctx, cl, etcd := t.Context(), connect(t, c, 0, "writer"), connectEtcd(t, c, "writer")
		bucket := must.In(t).Get(must.In(t).Get(jetstream.New(cl.Conn())).KeyValue(ctx, "b"))
		lease := must.In(t).Get(cl.GrantLease(ctx, time.Hour))
		held := must.In(t).Get(cl.Conn().Request("kv.lock.native", fmt.Appendf(nil, `{"lease":"%016x"}`, lease.ID), time.Minute))
		mutex := concurrency.NewMutex(must.In(t).Get(concurrency.NewSession(etcd)), "/etcd")
		must.OK(t, mutex.Lock(ctx))
		inDebt(t, root, cl, "writer")

		var refusal *api.Error
		if _, err := cl.Put(ctx, "/a", nil); !errors.As(err, &refusal) || refusal.Kind != api.KindOverloaded || refusal.RetryAfter < time.Hour {
			t.Errorf("Go: %v", err)
		}
		if _, err := etcd.Put(ctx, "/a", ""); !errors.Is(err, rpctypes.ErrTooManyRequests) {
			t.Errorf("etcd: %v", err)
		}
		var js *jetstream.APIError
		if _, err := bucket.Put(ctx, "a", nil); !errors.As(err, &js) || js.Code != 429 || js.ErrorCode != 10167 {
			t.Errorf("KeyValue: %v", err)
		}
		link := &url.URL{Scheme: "nats-leaf", Host: c.Leafs[0], User: url.UserPassword("writer", "writer")}
		hub := natstest.Start(t, &server.Options{LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{link}}}}})
		behind := must.In(t).Get(nats.Connect(hub.ClientURL()))
		defer behind.Close()
		c.Until("a refusal behind the hub", func(context.Context) bool {
			m, err := behind.Request("kv.put.a", nil, time.Second)
			return err == nil && m.Header.Get(api.HeaderRetryAfter) != ""
		})
		listed(c, root, "the link", func(_ int, c *kvpb.ConnectionUsage) bool { return c.Kind == "leaf" && c.User == "writer" })

		must.OK(t, mutex.Unlock(ctx))
		for _, subject := range []string{"kv.lease.keepalive", "kv.unlock.native", "kv.lease.revoke"} {
			body := map[string]string{"kv.lease.keepalive": `{"ids":["%016x"]}`, "kv.unlock.native": `{"lease":"%016x"}`, "kv.lease.revoke": `{"id":"%016x"}`}[subject]
			if m := must.In(t).Get(cl.Conn().Request(subject, fmt.Appendf(nil, body, lease.ID), time.Minute)); m.Header.Get(api.HeaderError) != "" {
				t.Errorf("%s while throttled: %s, after the lock %s", subject, m.Data, held.Data)
			}
		}
		limit(t, root, "writer", nil)
		must.In(t).Get(cl.Put(ctx, "/a", nil))
	})

	t.Run("requests in a batch", func(t *testing.T) {
		cl, batch := connect(t, c, 0, "batcher"), new(kvpb.Batch)
		limit(t, root, "batcher", &client.Limits{Rate: 1})
		for range 64 {
			batch.Parts = append(batch.Parts, kvpb.NewBatchPart("kv.get.a", nil, nil))
		}
		must.OK(t, cl.Call(t.Context(), api.SubjectBatch, proto.CloneOf(batch), batch))
		if last := batch.Parts[63]; api.KindOf(api.ParseError(last.Header(), last.Body)) != api.KindOverloaded {
			t.Errorf("the last part: %v", last)
		}
		if _, err := cl.Get(t.Context(), "/none"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("the client has not waited for its turn: %v", err)
		}
	})

	t.Run("history", func(t *testing.T) {
		cl := connect(t, c, 0, "batcher")
		limit(t, root, "batcher", &client.Limits{Rate: 1})
		c.Until("a refusal by the fan-out", func(context.Context) bool {
			m, err := cl.Conn().Request("kv.history.a", nil, time.Second)
			return err == nil && strings.Contains(string(m.Data), "1 history and sync requests per second")
		})
	})

	t.Run("leases", func(t *testing.T) {
		cl := connect(t, c, 0, "lessee")
		lease := must.In(t).Get(cl.GrantLease(t.Context(), time.Hour))
		limit(t, root, "lessee", &client.Limits{Leases: 1})
		for _, subject := range []string{"kv.lease.grant", "kv.lock.a"} {
			if m := must.In(t).Get(cl.Conn().Request(subject, []byte(`{"ttl":"1h"}`), time.Minute)); m.Header.Get(api.HeaderError) != "overloaded" {
				t.Errorf("%s: %s", subject, m.Data)
			}
		}
		listed(c, root, "the lease", func(_ int, c *kvpb.ConnectionUsage) bool { return c.User == "lessee" && c.Usage.Leases == 1 })
		must.In(t).Get(cl.RevokeLease(t.Context(), lease.ID))
		must.In(t).Get(cl.GrantLease(t.Context(), time.Hour))
	})

	t.Run("connections", func(t *testing.T) {
		dial := func() (*nats.Conn, error) {
			return nats.Connect(c.URLs[0], nats.UserInfo("dialer", "dialer"), nats.NoReconnect(), nats.Timeout(time.Minute))
		}
		first, second := must.In(t).Get(dial()), must.In(t).Get(dial())
		defer first.Close()
		limit(t, root, "dialer", &client.Limits{Connections: 1})
		c.Until("the newer connection to close", func(context.Context) bool { return second.IsClosed() })
		c.Until("a refusal", func(context.Context) bool {
			_, err := client.Connect(t.Context(), c.URLs[0], client.Timeout(time.Second), client.NATS(nats.UserInfo("dialer", "dialer")))
			return errors.Is(err, client.ErrOverloaded)
		})
		must.OK(t, first.FlushTimeout(time.Minute))
	})

	t.Run("subscriptions", func(t *testing.T) {
		ctx, cl := t.Context(), connect(t, c, 0, "watcher")
		var watches []*client.Watcher
		for i := range 4 {
			watches = append(watches, must.In(t).Get(cl.Watch(ctx, client.Key(fmt.Sprint("/w/", i)))))
		}
		limit(t, root, "watcher", &client.Limits{Watches: 2})
		c.Until("the newest watches to end", func(context.Context) bool { return ended(watches[2:]) == 2 })
		c.Until("a refusal", func(context.Context) bool {
			w, err := cl.Watch(ctx, client.Key("/w/more"))
			if err == nil {
				w.Close()
			}
			return errors.Is(err, client.ErrOverloaded)
		})
		must.In(t).Get(root.Put(ctx, "/w/1", nil))
		must.In(t).Get(watches[1].Next(ctx))
	})

	t.Run("consumers", func(t *testing.T) {
		bucket := must.In(t).Get(must.In(t).Get(jetstream.New(connect(t, c, 0, "consumer").Conn())).KeyValue(t.Context(), "b"))
		must.In(t).Get(bucket.WatchAll(t.Context()))
		limit(t, root, "consumer", &client.Limits{Watches: 1})
		if _, err := bucket.WatchAll(t.Context()); err == nil || !strings.Contains(err.Error(), "maximum consumers limit reached") {
			t.Errorf("a second watch: %v", err)
		}
		listed(c, root, "the watch", func(_ int, c *kvpb.ConnectionUsage) bool { return c.User == "consumer" && c.Usage.Watches == 1 })
	})

	t.Run("abandoned durable consumers, and the user's own view", func(t *testing.T) {
		cl := connect(t, c, 0, "worker")
		limit(t, root, "worker", &client.Limits{Watches: 1, Leases: 5})
		js := must.In(t).Get(jetstream.New(cl.Conn()))
		must.In(t).Get(js.CreateConsumer(t.Context(), "KV_b", jetstream.ConsumerConfig{Durable: "jobs"}))
		must.In(t).Get(cl.GrantLease(t.Context(), time.Hour))
		status := strings.Join(strings.Fields(harness.Run(t, "kvorum", "--server", c.URLs[0], "--user", "worker:worker", "auth", "status")), " ")
		if !strings.HasSuffix(status, "watches on this node 1 1 leases 5 1") {
			t.Errorf("auth status: %s", status)
		}
		row := listed(c, root, "the consumer", func(_ int, c *kvpb.ConnectionUsage) bool { return c.User == "worker" && c.Name == "b/jobs" })
		must.OK(t, root.Disconnect(t.Context(), row.Id))
		must.In(t).Get(must.In(t).Get(js.KeyValue(t.Context(), "b")).WatchAll(t.Context()))
	})

	t.Run("the gateway's watches and connections", func(t *testing.T) {
		ctx, etcd := t.Context(), connectEtcd(t, c, "etcd")
		watch := func() clientv3.WatchChan { return etcd.Watch(ctx, "/e", clientv3.WithCreatedNotify()) }
		first, second := watch(), watch()
		<-first
		<-second
		limit(t, root, "etcd", &client.Limits{Watches: 1, Connections: 1})
		for range second { // until it is canceled
		}
		if third := <-watch(); !strings.Contains(fmt.Sprint(third.Err()), "limited to 1 watches") {
			t.Errorf("a third watch: %v", third.Err())
		}
		must.In(t).Get(root.Put(ctx, "/e", nil))
		if r := <-first; len(r.Events) != 1 {
			t.Errorf("the first watch: %v", r.Err())
		}
		other := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd, Username: "etcd", Password: "etcd", Logger: zap.NewNop()}))
		defer other.Close()
		c.Until("a refusal", func(ctx context.Context) bool {
			_, err := other.Get(ctx, "/e")
			return errors.Is(err, rpctypes.ErrTooManyRequests)
		})
		listed(c, root, "the watch", func(_ int, c *kvpb.ConnectionUsage) bool { return c.User == "etcd" && c.Usage.Watches == 1 })
	})
}

func TestLimitsInBackups(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	kvorum := func(args ...string) string {
		return harness.Run(t, "kvorum", append([]string{"--server", c.URLs[0]}, args...)...)
	}
	for _, name := range []string{"before", "after"} {
		kvorum("user", "add", name, "--no-password")
	}
	kvorum("user", "limit", "before", "--rate", "5", "--leases", "3")
	kvorum("user", "limit", "before", "--write-rate", "1MiB", "--leases", "0")
	dir := filepath.Join(t.TempDir(), "backup")
	backedUp := func(key string) {
		revision := must.In(t).Get(c.Client().Put(t.Context(), key, nil)).Revision
		c.Until("the backup", func(context.Context) bool {
			pages, err := backup.Open(dir, backup.Until{Revision: revision})
			if err != nil {
				return false
			}
			defer pages.Close()
			var last int64
			for p := new(kvpb.BackupPage); err == nil; p, err = pages.Next() {
				last = max(last, p.Revision)
			}
			return errors.Is(err, io.EOF) && last == revision
		})
	}
	follow := harness.Background(t, harness.Command(t, "kvorum", "--server", c.URLs[0], "snapshot", "save", "--follow", dir))
	backedUp("/1")
	kvorum("user", "limit", "after", "--watches", "7")
	backedUp("/2")
	follow.Kill()
	c.Nodes[0].Restore(dir)
	c.Nodes[0].Start()
	c.Leader()
	for name, want := range map[string]string{"before": "limits: 5 requests/s, 1.0 MiB/s of writes\n", "after": "limits: 7 watches\n"} {
		if got := kvorum("user", "show", name); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
