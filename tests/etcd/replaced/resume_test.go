package replaced

import (
	"errors"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// The restored key looks unchanged, but a client that resumes after a lost revision has a value that the store lacks.
func TestWatchDoesNotResumeAfterALostRevision(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, OwnUsers: true})
	ctx, cl, node := waittest.Context(t), c.Client(), c.Nodes[0]
	kept := must.In(t).Get(cl.Put(ctx, "/db/primary", []byte("kept"))).Revision
	var lost []int64
	for range 2 {
		file := filepath.Join(t.TempDir(), "backup")
		harness.Run(t, "kvorum", "snapshot", "save", file, "--server", c.URLs[0])
		lost = append(lost, must.In(t).Get(cl.Put(ctx, "/db/primary", []byte("lost"))).Revision)
		harness.Wipe(node)
		node.Restore(file)
		node.Start()
		c.AwaitPut("a write to the restored store", cl, "/other", nil)
	}
	etcd := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd}))
	defer etcd.Close()
	waittest.Until(t, "the gateway", func() bool { return must.Err(etcd.Put(ctx, "/other", "")) == nil })
	next := must.In(t).Get(etcd.Put(ctx, "/db/primary", "next")).Header.Revision

	for _, seen := range lost {
		for key, end := range map[string]string{"/db/primary": "", "/db/": "/db0"} {
			r := <-etcd.Watch(ctx, key, clientv3.WithRange(end), clientv3.WithRev(seen+1))
			if !errors.Is(r.Err(), rpctypes.ErrCompacted) {
				t.Errorf("%s after revision %d: %v, %v", key, seen, r.Events, r.Err())
			}
		}
	}
	r := <-etcd.Watch(ctx, "/db/primary", clientv3.WithRev(kept+1))
	if len(r.Events) != 1 || r.Events[0].Kv.ModRevision != next {
		t.Errorf("after the backup's revision: %v, %v", r.Events, r.Err())
	}
}
