package etcd

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Only the first node admits large values. All nodes store and serve them.
func TestLargeValues(t *testing.T) {
	c := harness.Start(t, harness.Options{Fanouts: 1, Gateways: 3, Inside: true, OwnUsers: true})
	c.AwaitVersion(3, roster.Version)
	c.Nodes[0].Restart("--max-request-bytes", "11MiB")
	ctx := waittest.Context(t)
	var gateways []*clientv3.Client
	for _, address := range c.Etcd {
		cl := try(clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop(), MaxCallSendMsgSize: 32 << 20})).must(t)
		defer cl.Close()
		gateways = append(gateways, cl)
	}
	admin := c.Client()
	c.Until("a retention rule", func(ctx context.Context) bool { return admin.Retain(ctx, "/large", 5, 0) == nil })
	value := make([]byte, 10<<20)
	try(rand.Read(value)).must(t)
	lead := func(ctx context.Context, node int) bool {
		return admin.Call(ctx, api.SubjectMoveLeader, &kvpb.MoveLeaderRequest{To: c.Nodes[node].Name}, new(kvpb.MoveLeaderResponse)) == nil
	}
	var revision int64
	for range 2 {
		c.Until("a large put", func(ctx context.Context) bool { // a busy machine causes elections
			if !lead(ctx, 0) {
				return false
			}
			r, err := gateways[0].Put(ctx, "/large", string(value))
			if err == nil {
				revision = r.Header.Revision
			}
			return err == nil
		})
	}
	if _, err := gateways[1].Put(ctx, "/large", strings.Repeat("v", api.MaxRequestBytes)); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("at a gateway with the default limit: %v", err)
	}
	c.Until("a leader with the default limit to refuse it", func(ctx context.Context) bool {
		if !lead(ctx, 1) {
			return false
		}
		_, err := gateways[0].Txn(ctx).If(clientv3.Compare(clientv3.Version("/large"), "=", 0)).Then(clientv3.OpPut("/large", string(value))).Commit()
		return err != nil && strings.Contains(err.Error(), "more than 1572864")
	})

	for i, gateway := range gateways {
		c.Until("the value at "+c.Nodes[i].Name, func(ctx context.Context) bool {
			r, err := gateway.Get(ctx, "/large")
			return err == nil && bytes.Equal(r.Kvs[0].Value, value)
		})
	}
	events := (<-gateways[2].Watch(ctx, "/large", clientv3.WithRev(revision), clientv3.WithPrevKV())).Events
	if len(events) == 0 || !bytes.Equal(events[0].Kv.Value, value) || !bytes.Equal(events[0].PrevKv.Value, value) {
		t.Error("the event of etcd's watch lacks a value")
	}
	native := c.ClientOf(2)
	c.Until("the value, and its retained versions, over NATS", func(ctx context.Context) bool {
		kv, err := native.Get(ctx, "/large")
		page, pageErr := native.Versions(ctx, client.Key("/large"), client.VersionsQuery{})
		return err == nil && bytes.Equal(kv.Value, value) && pageErr == nil && page.More
	})
	c.Until("the event of a native watch", func(ctx context.Context) bool {
		w, err := native.Watch(ctx, client.Key("/large"), client.From(revision))
		if err != nil {
			return false
		}
		defer w.Close()
		r, err := w.Next(ctx)
		return err == nil && bytes.Equal(r.Events[0].KV.Value, value)
	})
	backup := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", backup, "--server", c.URLs[2], "--timeout", "1m")
	harness.Run(t, "kvorum", "snapshot", "status", backup)
}
