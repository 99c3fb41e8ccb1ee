package etcd

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// contend joins the queue for a name in the background. It returns a function that reports whether the
// contender holds the name, and one that ends the contender.
type contend func(t *testing.T, name string) (holds func() bool, release func())

// Native locks and elections stand in one queue with those of etcd's clients, whoever comes first.
func TestNativeLocksExcludeEtcds(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true})
	native := c.Client()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd, Logger: zap.NewNop()})
	must.OK(t, err)
	t.Cleanup(func() { etcd.Close() })

	// One in eight ids of a node has fewer digits, so all of these are long only if the gateway chooses them.
	for range 100 {
		lease, err := etcd.Grant(waittest.Context(t), 600)
		must.OK(t, err)
		must.Equal(t, len(fmt.Sprintf("%x", lease.ID)), 16)
	}

	lock := nativeContender(native, func(ctx context.Context, s *client.Session, name string) error {
		return must.Err(client.NewMutex(s, name).Lock(ctx))
	})
	campaign := nativeContender(native, func(ctx context.Context, s *client.Session, name string) error {
		return must.Err(client.NewElection(s, name).Campaign(ctx, []byte("native")))
	})
	var chosen atomic.Int64
	withID := func(sign int64) contend {
		return func(t *testing.T, name string) (func() bool, func()) {
			ctx, id := waittest.Context(t), sign*chosen.Add(1)
			must.In(t).Get(pb.NewLeaseClient(etcd.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 600}))
			s := must.In(t).Get(concurrency.NewSession(etcd, concurrency.WithLease(clientv3.LeaseID(id))))
			return inBackground(func() error { return concurrency.NewMutex(s, name).Lock(ctx) }), func() { must.OK(t, s.Close()) }
		}
	}
	for name, pair := range map[string]struct{ native, etcd contend }{
		"short-id":      {lock, withID(1)},
		"negative-id":   {lock, withID(-1)},
		"etcdctl-lock":  {lock, etcdctlContender(c.Etcd[0], "lock")},
		"etcdctl-elect": {campaign, etcdctlContender(c.Etcd[0], "elect", "etcd")},
		"mutex": {lock, recipeContender(etcd, func(ctx context.Context, s *concurrency.Session, name string) error {
			return concurrency.NewMutex(s, name).Lock(ctx)
		})},
		"election": {campaign, recipeContender(etcd, func(ctx context.Context, s *concurrency.Session, name string) error {
			return concurrency.NewElection(s, name).Campaign(ctx, "etcd")
		})},
	} {
		t.Run(name+" first", func(t *testing.T) { handOver(t, native, "/a/"+name, pair.etcd, pair.native) })
		t.Run(name+" second", func(t *testing.T) { handOver(t, native, "/b/"+name, pair.native, pair.etcd) })
	}
}

// handOver checks that the second contender gets a name only when the first has released it.
func handOver(t *testing.T, native *client.Client, name string, first, second contend) {
	t.Parallel()
	ctx := waittest.Context(t)
	keys := func() []client.KeyValue { return must.In(t).Get(native.Range(ctx, client.Prefix(name+"/"))).KVs }
	firstHolds, release := first(t, name)
	waittest.Until(t, "the first to hold the name", firstHolds)
	holder := keys()[0].Key

	secondHolds, _ := second(t, name)
	waittest.Until(t, "the second to queue", func() bool { return len(keys()) == 2 })
	must.Equal(t, must.In(t).Get(native.Leader(ctx, name)).Key, holder)
	must.Equal(t, secondHolds(), false)

	release()
	waittest.Until(t, "the second to hold the name", secondHolds)
}

// inBackground returns a function that reports whether take has succeeded.
func inBackground(take func() error) (holds func() bool) {
	result := make(chan struct{}, 1)
	go func() {
		if take() == nil {
			result <- struct{}{}
		}
	}()
	return func() bool { return len(result) > 0 }
}

func nativeContender(c *client.Client, take func(context.Context, *client.Session, string) error) contend {
	return func(t *testing.T, name string) (func() bool, func()) {
		ctx := waittest.Context(t)
		s, err := c.NewSession(ctx, client.SessionTTL(10*time.Minute))
		must.OK(t, err)
		return inBackground(func() error { return take(ctx, s, name) }), func() { must.OK(t, s.Close(ctx)) }
	}
}

func recipeContender(c *clientv3.Client, take func(context.Context, *concurrency.Session, string) error) contend {
	return func(t *testing.T, name string) (func() bool, func()) {
		ctx := waittest.Context(t)
		s, err := concurrency.NewSession(c, concurrency.WithTTL(600))
		must.OK(t, err)
		return inBackground(func() error { return take(ctx, s, name) }), func() { must.OK(t, s.Close()) }
	}
}

// etcdctlContender relies on etcdctl printing its key once it holds the name.
func etcdctlContender(endpoint, command string, value ...string) contend {
	return func(t *testing.T, name string) (func() bool, func()) {
		p := harness.Background(t, exec.Command(etcdctlPath, append([]string{"--endpoints", endpoint, command, name}, value...)...))
		return func() bool { return strings.Contains(p.Log(), name+"/") }, p.Terminate
	}
}
