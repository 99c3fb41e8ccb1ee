//go:build linux

package diskerror

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// onSlowDisk starts a node whose checkpoints take longer than a request may. It returns a client with
// those options, and a revision that no checkpoint covers yet.
func onSlowDisk(t *testing.T, opts ...client.Option) (*harness.Cluster, *client.Client, int64) {
	t.Helper()
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true})
	p := c.Nodes[0]
	p.Terminate()
	disk := moveOnto(t, p)
	p.Start()
	ctx, writer := waittest.Context(t), c.Client()
	c.AwaitPut("a write", writer, "/a", []byte("old"))
	cl := must.In(t).Get(client.Connect(ctx, writer.Conn().ConnectedUrl(), opts...))
	t.Cleanup(cl.Close)
	disk.SetDelay(0, 2*time.Second)
	return c, cl, must.In(t).Get(writer.Put(ctx, "/a", []byte("new"))).Revision
}

// withoutDeadline returns a context that ends a hung test, but does not replace a client's timeout.
func withoutDeadline(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(3*time.Minute, cancel)
	return ctx
}

func TestPhysicalCompactionOnASlowDisk(t *testing.T) {
	t.Parallel()
	_, cl, revision := onSlowDisk(t)
	if compacted, err := cl.Compact(withoutDeadline(t), revision, true); err != nil || compacted != revision {
		t.Errorf("compacted to %d, want %d: %v", compacted, revision, err)
	}
}

func TestEtcdCompactionOnASlowDisk(t *testing.T) {
	t.Parallel()
	c, _, revision := onSlowDisk(t)
	etcd := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd}))
	t.Cleanup(func() { _ = etcd.Close() })
	must.OK(t, must.Err(etcd.Compact(withoutDeadline(t), revision, clientv3.WithCompactPhysical())))
}

func TestDefragmentationOnASlowDisk(t *testing.T) {
	t.Parallel()
	c, cl, _ := onSlowDisk(t, client.Timeout(4*time.Second))
	ctx := withoutDeadline(t)
	applied := must.In(t).Get(cl.Status(ctx)).GetAppliedIndex()
	must.OK(t, must.Err(cl.Defragment(ctx, c.Nodes[0].Name)))
	if checkpoint := must.In(t).Get(cl.Status(ctx)).GetCheckpointIndex(); checkpoint < applied {
		t.Errorf("the defragmentation ended at checkpoint %d, before index %d", checkpoint, applied)
	}
}
