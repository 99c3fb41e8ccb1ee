// Package smoke is the one test with real processes that "make test" runs: three nodes,
// clients of both protocols, and the loss of the leader.
package smoke

import (
	"context"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

type write struct {
	key, value string
	revision   int64
}

// What one protocol writes, the other reads and both watch: on a healthy cluster, after
// the leader was killed, and after all nodes were killed.
func TestBothProtocols(t *testing.T) {
	c := harness.Start(t, harness.Options{Fanouts: 1, Gateways: 1})
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	native := c.Client()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd, Logger: zap.NewNop()})
	must.OK(t, err)
	defer etcd.Close()
	awaitGateway := func() (revision int64) {
		c.Until("the gateway", func(ctx context.Context) bool {
			r, err := etcd.Get(ctx, "/ready")
			if err == nil {
				revision = r.Header.Revision
			}
			return err == nil
		})
		return revision
	}
	from := awaitGateway() + 1
	nativeWatch, err := native.Watch(ctx, client.Prefix("/smoke/"), client.From(from))
	must.OK(t, err)
	etcdWatch := etcd.Watch(ctx, "/smoke/", clientv3.WithPrefix(), clientv3.WithRev(from))

	var writes []write
	writeAndRead := func(stage string) {
		t.Helper()
		awaitGateway()
		a, err := native.Put(ctx, "/smoke/native/"+stage, []byte(stage))
		must.OK(t, err)
		b, err := etcd.Put(ctx, "/smoke/etcd/"+stage, stage)
		must.OK(t, err)
		writes = append(writes, write{"/smoke/native/" + stage, stage, a.Revision}, write{"/smoke/etcd/" + stage, stage, b.Header.Revision})
		for _, want := range writes {
			kv, err := native.Get(ctx, want.key)
			must.OK(t, err)
			if got := (write{kv.Key, string(kv.Value), kv.ModRevision}); got != want {
				t.Errorf("%s: the Go client read %v, want %v", stage, got, want)
			}
			r, err := etcd.Get(ctx, want.key)
			must.OK(t, err)
			if len(r.Kvs) != 1 || (write{string(r.Kvs[0].Key), string(r.Kvs[0].Value), r.Kvs[0].ModRevision}) != want {
				t.Errorf("%s: etcd's client read %v, want %v", stage, r.Kvs, want)
			}
		}
	}
	writeAndRead("healthy")
	c.Nodes[c.Leader()].Kill()
	c.Leader()
	writeAndRead("failover")
	harness.KillAll(c.Nodes)
	harness.StartAll(c.Nodes)
	c.Leader()
	writeAndRead("restart")

	var nativeEvents, etcdEvents []write
	for len(nativeEvents) < len(writes) {
		r, err := nativeWatch.Next(ctx)
		must.OK(t, err)
		for _, e := range r.Events {
			nativeEvents = append(nativeEvents, write{e.KV.Key, string(e.KV.Value), e.KV.ModRevision})
		}
	}
	for len(etcdEvents) < len(writes) {
		r, open := <-etcdWatch
		if !open {
			t.Fatalf("etcd's watch ended after %v", etcdEvents)
		}
		must.OK(t, r.Err())
		for _, e := range r.Events {
			etcdEvents = append(etcdEvents, write{string(e.Kv.Key), string(e.Kv.Value), e.Kv.ModRevision})
		}
	}
	if !slices.Equal(nativeEvents, writes) || !slices.Equal(etcdEvents, writes) {
		t.Errorf("the Go client watched %v\netcd's client watched %v\nwant %v", nativeEvents, etcdEvents, writes)
	}
}
