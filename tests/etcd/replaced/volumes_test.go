package replaced

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// connectEtcd connects to the gateway as a user whose password is its name, or as nobody.
func connectEtcd(t *testing.T, c *harness.Cluster, user string) (etcd *clientv3.Client) {
	c.Until("the gateway", func(context.Context) bool {
		var err error
		etcd, err = clientv3.New(clientv3.Config{Endpoints: c.Etcd, Username: user, Password: user})
		return err == nil
	})
	t.Cleanup(func() { etcd.Close() })
	return etcd
}

func putMany(t testing.TB, ctx context.Context, cl *client.Client) {
	for range 30 {
		must.In(t).Get(cl.Put(ctx, "/other", nil))
	}
}

// The fan-out and the gateway keep running while all volumes are restored. They end their watches, and new ones get only new events.
func TestRestoredVolumes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1, Gateways: 1, OwnUsers: true})
	c.Gateways[0].Restart("--secret-file", c.Nodes[0].Flag("--secret-file"))
	ctx, root := waittest.Context(t), c.EnableUsers()
	etcd := connectEtcd(t, c, "root")
	first := must.In(t).Get(root.Put(ctx, "/a", []byte("first"))).Revision
	snapshots := t.TempDir()
	for _, p := range c.Nodes {
		p.Terminate()
		must.OK(t, os.CopyFS(filepath.Join(snapshots, p.Name), os.DirFS(p.Flag("--data-dir"))))
	}
	harness.StartAll(c.Nodes)
	c.AwaitPut("a write after the snapshots", root, "/other", nil)
	native, gateway := must.In(t).Get(root.Watch(ctx, client.Key("/a"))), etcd.Watch(ctx, "/a", clientv3.WithCreatedNotify())
	<-gateway
	putMany(t, ctx, root)
	must.In(t).Get(root.Put(ctx, "/a", []byte("discarded")))
	must.In(t).Get(native.Next(ctx))
	<-gateway

	harness.KillAll(c.Nodes)
	for _, p := range c.Nodes {
		p.LoseDisk()
		must.OK(t, os.CopyFS(p.Flag("--data-dir"), os.DirFS(filepath.Join(snapshots, p.Name))))
	}
	harness.StartAll(c.Nodes)
	if r, err := native.Next(ctx); api.KindOf(err) != api.KindCompacted {
		t.Errorf("the native watch gives %v, %v", r, err)
	}
	if r := <-gateway; !r.Canceled || r.CompactRevision == 0 {
		t.Errorf("the gateway's watch gives %+v", r)
	}

	sub := must.In(t).Get(root.Conn().SubscribeSync("kvwatch.a"))
	native, gateway = must.In(t).Get(root.Watch(ctx, client.Key("/a"), client.From(first+1))), etcd.Watch(ctx, "/a", clientv3.WithRev(first+1))
	must.In(t).Get(root.Put(ctx, "/a", []byte("new")))
	if m := must.In(t).Get(sub.NextMsgWithContext(ctx)); string(m.Data) != "new" {
		t.Errorf("a new subscriber gets %q", m.Data)
	}
	if r := must.In(t).Get(native.Next(ctx)); string(r.Events[0].KV.Value) != "new" {
		t.Errorf("a new native watch gives %v", r)
	}
	if r := <-gateway; len(r.Events) != 1 || string(r.Events[0].Kv.Value) != "new" {
		t.Errorf("a new watch at the gateway gives %+v", r)
	}
}

// A deposed leader and a node that lags answer with lower revisions too.
func TestOldLeaderIsNoRestore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1, Gateways: 1, OwnUsers: true})
	ctx, old := waittest.Context(t), c.Leader()
	cl := c.ClientOf((old + 1) % 3)
	etcd := connectEtcd(t, c, "")
	native, gateway := must.In(t).Get(cl.Watch(ctx, client.Key("/a"))), etcd.Watch(ctx, "/a", clientv3.WithCreatedNotify())
	<-gateway
	put := func() {
		c.AwaitPut("a write", cl, "/other", nil)
		putMany(t, ctx, cl)
		revision := must.In(t).Get(cl.Put(ctx, "/a", nil)).Revision
		if r := <-gateway; must.In(t).Get(native.Next(ctx)).Revision != revision || len(r.Events) != 1 {
			t.Fatalf("the watches lack revision %d: %+v", revision, r)
		}
	}
	c.Nodes[old].Signal(syscall.SIGSTOP)
	put()
	lagging := c.Nodes[(old+2)%3]
	lagging.Kill()
	lagging.Start()
	c.Nodes[old].Signal(syscall.SIGCONT)
	put()
	lagging.Kill()
	put()
	lagging.Start()
	put()
	if strings.Contains(c.Fanouts[0].Log(), "has gone back") || strings.Contains(c.Gateways[0].Log(), "anew or restored") {
		t.Error("a service has taken the history for replaced")
	}
}
