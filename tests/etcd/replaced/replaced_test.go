package replaced

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// A gateway, a fan-out and clients outlive their store. Open watches end, and new ones work.
func TestReplacedStore(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string][]string{
		"set up anew": nil, "restored lower": {"--bump-revision", "0"}, "restored a little higher": {"--bump-revision", "40"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testReplacedStore(t, restore)
		})
	}
}

func testReplacedStore(t *testing.T, restore []string) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Gateways: 1, NatsKV: true, OwnUsers: true})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cl, node := c.Client(), c.Nodes[0]
	etcd, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd})
	must.OK(t, err)
	defer etcd.Close()
	nc := connect.NATS(t, c.URLs[0], nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))
	js, err := jetstream.New(nc)
	must.OK(t, err)
	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"})
	must.OK(t, err)
	file := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", file, "--server", c.URLs[0])

	for range 20 {
		must.OK(t, must.Err(etcd.Put(ctx, "/b/lost", "")))
	}
	native, err := cl.Watch(ctx, client.Prefix("/b/"))
	must.OK(t, err)
	view, err := cl.View(ctx, client.Prefix("/b/"))
	must.OK(t, err)
	gateway := etcd.Watch(ctx, "/b/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	must.OK(t, new(<-gateway).Err())
	keyValue, err := bucket.WatchAll(ctx)
	must.OK(t, err)
	for <-keyValue.Updates() != nil {
	}
	pinned := client.OneStore(ctx)
	must.OK(t, must.Err(cl.Get(pinned, "/b/lost")))

	harness.Wipe(node)
	if restore != nil {
		node.Restore(append(restore, file)...)
	}
	node.Start()
	c.AwaitPut("a write to the new store", cl, "/b/new", nil)

	if r, err := native.Next(ctx); !errors.Is(err, client.ErrCompacted) {
		t.Errorf("the Go client's watch: %+v, %v", r, err)
	}
	if r := <-gateway; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Errorf("the gateway's watch: %+v", r)
	}
	select {
	case e, open := <-keyValue.Updates():
		if open {
			t.Errorf("the KeyValue watch: %+v", e)
		}
	case <-ctx.Done():
		t.Fatal("the KeyValue watch is silent")
	}
	if _, err := cl.Get(pinned, "/b/new"); !errors.Is(err, client.ErrCompacted) {
		t.Errorf("a read that continues one of the lost store: %v", err)
	}

	native, err = cl.Watch(ctx, client.Prefix("/b/"))
	must.OK(t, err)
	gateway = etcd.Watch(ctx, "/b/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	must.OK(t, new(<-gateway).Err())
	put, err := etcd.Put(ctx, "/b/last", "")
	must.OK(t, err)
	now := put.Header.Revision
	if r, err := native.Next(ctx); err != nil || r.Revision != now {
		t.Errorf("a new watch of the Go client: %+v, %v; want revision %d", r, err, now)
	}
	if r := <-gateway; len(r.Events) != 1 || r.Events[0].Kv.ModRevision != now {
		t.Errorf("a new watch of the gateway: %+v; want revision %d", r, now)
	}
	if status, err := etcd.Status(ctx, c.Etcd[0]); err != nil || status.Header.Revision != now {
		t.Errorf("the gateway's status: %+v, %v; want revision %d", status, err, now)
	}
	seen := view.Snapshot()
	for seen.Revision() != now {
		seen, err = view.Next(ctx, seen)
		must.OK(t, err)
	}
	if _, lost := seen.Get("/b/lost"); lost || seen.Len() != 2 {
		t.Errorf("the view has %d keys; the lost one: %v", seen.Len(), lost)
	}
}
