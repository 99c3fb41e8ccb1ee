package kvorumtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

// Each API works at the first attempt, and parallel clusters share nothing.
func TestAllAPIs(t *testing.T) {
	for i, opts := range [][]kvorumtest.Option{nil, nil, {kvorumtest.Nodes(3), kvorumtest.User("alice", "secret")}} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			useAllAPIs(t, kvorumtest.Start(t, opts...), opts != nil)
		})
	}
}

func useAllAPIs(t *testing.T, c *kvorumtest.Cluster, users bool) {
	ctx := waittest.Context(t)
	if n := must.In(t).Get(c.Client().Range(ctx, client.All())).Count; n != 0 {
		t.Fatalf("a new cluster has %d keys", n)
	}
	watch := must.In(t).Get(c.Client().Watch(ctx, client.Prefix("/db/")))
	defer watch.Close()
	bucket := must.In(t).Get(must.In(t).Get(jetstream.New(c.Client().Conn())).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "db"}))
	must.In(t).Get(bucket.PutString(ctx, "primary", t.Name()))
	if got := must.In(t).Get(watch.Next(ctx)).Events[0].KV; got.Key != "/db/primary" || string(got.Value) != t.Name() {
		t.Errorf("the watch got %+v", got)
	}
	cfg := clientv3.Config{Endpoints: c.EtcdEndpoints()}
	if users {
		cfg.Username, cfg.Password = "root", kvorumtest.RootPassword
	}
	etcd := must.In(t).Get(clientv3.New(cfg))
	defer etcd.Close()
	if got := must.In(t).Get(etcd.Get(ctx, "/db/primary")).Kvs; len(got) != 1 || string(got[0].Value) != t.Name() {
		t.Errorf("etcd's API returned %v", got)
	}
}

func TestUsers(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/app/")), waittest.Context(t)
	if _, err := client.Connect(ctx, c.URL()); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("without a login: %v", err)
	}
	alice := c.Connect(kvorumtest.As("alice", "secret"))
	must.In(t).Get(alice.Put(ctx, "/app/a", nil))
	if _, err := alice.Put(ctx, "/other", nil); !errors.Is(err, client.ErrPermissionDenied) {
		t.Errorf("outside her prefix: %v", err)
	}
}

func TestStopAndRestart(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t, kvorumtest.Nodes(3)), waittest.Context(t)
	first := c.Leader()
	c.Stop(first)
	must.In(t).Get(c.Client().Put(ctx, "/a", []byte("1")))
	second := c.Leader()
	if second == first {
		t.Fatal("a stopped node leads")
	}
	c.Stop(second)
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, err := c.Client().Get(short, "/a"); err == nil {
		t.Error("a read succeeded without a majority")
	}
	c.Stop(3 - first - second)
	c.Restart(first)
	c.Restart(second)
	if got := must.In(t).Get(c.Client().Get(ctx, "/a")); string(got.Value) != "1" {
		t.Errorf("after the restarts: %+v", got)
	}
}

func TestRestartWaitsForTheFanout(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t), waittest.Context(t)
	for range 3 {
		c.Restart(0)
		must.OK(t, must.Err(c.Connect().Conn().RequestWithContext(ctx, api.SubjectSync, nil))) // without retries
	}
}

// It is not parallel: it counts what the whole process has.
func TestLeavesNothing(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(123))
	settings := func() string {
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(s)
		return fmt.Sprint(s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64())
	}
	use := func(t *testing.T) {
		before := settings()
		c := kvorumtest.Start(t)
		useAllAPIs(t, c, false)
		if all := stacks(); strings.Contains(all, "tuneGC") || settings() != before {
			t.Errorf("the garbage collector is tuned: %s, then %s", before, settings())
		}
	}
	t.Run("the first starts what libraries keep", use)
	goroutines, files := runtime.NumGoroutine(), openFiles(t)
	t.Run("the second", use)
	defer func() {
		if t.Failed() {
			t.Log(stacks())
		}
	}()
	waittest.Until(t, "all goroutines to end and all files to be closed", func() bool {
		return runtime.NumGoroutine() <= goroutines && openFiles(t) <= files && !strings.Contains(stacks(), "kvorum/services/")
	})
}

func stacks() string {
	all := make([]byte, 4<<20)
	return string(all[:runtime.Stack(all, true)])
}

func openFiles(t testing.TB) int { return len(must.In(t).Get(os.ReadDir("/dev/fd"))) }

func BenchmarkStart(b *testing.B) {
	for name, opts := range map[string][]kvorumtest.Option{"one": nil, "three": {kvorumtest.Nodes(3)}, "users": {kvorumtest.User("a", "a")}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				kvorumtest.Start(b, opts...)
			}
		})
	}
}
