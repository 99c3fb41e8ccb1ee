// Package limits tests the limits of users and `kvorum clients` with real processes.
package limits

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// connect connects a user, whose password is its name, to one node.
func connect(t *testing.T, c *harness.Cluster, node int, user string, opts ...nats.Option) *client.Client {
	t.Helper()
	opts = append(opts, nats.UserInfo(user, user))
	return mustconnect.Client(t, c.URLs[node], client.GivenServersOnly(), client.Timeout(time.Minute), client.NATS(opts...))
}

// connectEtcd connects to the first gateway; without a user, anonymously.
func connectEtcd(t *testing.T, c *harness.Cluster, user string) (cl *clientv3.Client) {
	t.Helper()
	c.Until("the gateway", func(context.Context) bool {
		var err error
		cl, err = clientv3.New(clientv3.Config{Endpoints: c.Etcd[:1], Username: user, Password: user, DialTimeout: time.Minute, Logger: zap.NewNop()})
		return err == nil
	})
	t.Cleanup(func() { cl.Close() })
	return cl
}

// withUsers enables authentication, with users who may read and write all keys.
func withUsers(c *harness.Cluster, names ...string) (root *client.Client) {
	changes := []*client.AuthChange{client.AddRole("all"), client.GrantSpan("all", client.MayReadWrite, client.Prefix("/"))}
	for _, name := range names {
		changes = append(changes, harness.User(name, name, "all")...)
	}
	return c.EnableUsers(changes...)
}

func limit(t *testing.T, root *client.Client, user string, l *client.Limits) {
	t.Helper()
	_, err := root.ChangeUsers(t.Context(), client.SetLimits(user, l))
	must.OK(t, err)
}

// repeat calls f every few milliseconds until stop is called.
func repeat(t *testing.T, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for range wait.Every(ctx, 10*time.Millisecond) {
			f(ctx)
		}
	})
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// listed waits for a connection that matches, and returns it.
func listed(c *harness.Cluster, root *client.Client, what string, match func(rank int, c *kvpb.ConnectionUsage) bool) (found *kvpb.ConnectionUsage) {
	c.Until(what, func(ctx context.Context) bool {
		resp, _ := root.Clients(ctx, nil)
		for i, row := range resp.GetConnections() {
			if match(i, row) {
				found = row
			}
		}
		return found != nil
	})
	return found
}

// ended counts the watches that have ended for the limit.
func ended(watches []*client.Watcher) int {
	done, cancel := context.WithCancel(context.Background())
	cancel()
	return len(slices.DeleteFunc(slices.Clone(watches), func(w *client.Watcher) bool {
		_, err := w.Next(done)
		return !errors.Is(err, client.ErrOverloaded)
	}))
}
