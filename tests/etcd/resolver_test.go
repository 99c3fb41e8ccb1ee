package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"go.uber.org/zap"
	grpcresolver "google.golang.org/grpc/resolver"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// resolvedBackends takes the place of a gRPC connection, and counts the backends that its resolver reports.
type resolvedBackends struct {
	grpcresolver.ClientConn
	count atomic.Int64
}

func (r *resolvedBackends) UpdateState(s grpcresolver.State) error {
	r.count.Store(int64(len(s.Endpoints)))
	return nil
}

// etcd's gRPC resolver never opens a second watch. So its watch must outlast a restart, however long its prefix has been quiet.
func TestResolverOutlastsRestarts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Gateways: 1, Inside: true, OwnUsers: true})
	ctx, native, standalone := waittest.Context(t), c.Client(), harness.FreePorts(t, 1)[0]
	gateway := harness.NewProcess(t, "etcd", filepath.Join(harness.Bin(), "kvorum-etcd"), "--nats", strings.Join(c.URLs, ","), "--listen", standalone)
	gateway.Start()
	resolved := map[string]*resolvedBackends{}
	for name, address := range map[string]string{"the node's port": c.Etcd[0], "the standalone gateway": standalone} {
		etcd := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()}))
		defer etcd.Close()
		resolved[name] = new(resolvedBackends)
		target := grpcresolver.Target{URL: url.URL{Scheme: "etcd", Path: "/svc/echo"}}
		defer must.In(t).Get(must.In(t).Get(resolver.NewBuilder(etcd)).Build(target, resolved[name], grpcresolver.BuildOptions{})).Close()
	}
	backends := int64(0)
	addBackend := func(when string) {
		backends++
		c.AwaitPut("a new backend "+when, native, fmt.Sprint("svc/echo/", backends), fmt.Appendf(nil, `{"Addr":"backend-%d"}`, backends))
		for name, r := range resolved {
			waittest.Until(t, "the resolver at "+name+" to get a new backend "+when, func() bool { return r.count.Load() == backends })
		}
	}
	addBackend("at the start")

	first := c.ClientOf(0)
	one, all := []*harness.Process{c.Nodes[0], gateway}, append([]*harness.Process{gateway}, c.Nodes...)
	stop := func(processes []*harness.Process) {
		for _, p := range processes {
			p.Terminate()
		}
	}
	for _, outage := range []struct {
		name      string
		end       func([]*harness.Process)
		processes []*harness.Process
	}{
		{"a restart of one node", stop, one}, {"a kill of one node", harness.KillAll, one},
		{"a restart of all nodes", stop, all}, {"a kill of all nodes", harness.KillAll, all},
	} {
		for _, key := range []string{"svc/api/1", "svc/web/1"} { // the neighbours come and go
			c.AwaitPut("a neighbour", native, key, nil)
			must.In(t).Get(native.Delete(ctx, key))
		}
		newest := must.In(t).Get(native.Put(ctx, "other", nil)).Revision
		must.In(t).Get(native.Compact(ctx, newest, true))
		c.Until("the compaction to reach the first node", func(ctx context.Context) bool {
			_, err := first.Get(ctx, "other", client.Serializable(), client.AtRevision(newest-1))
			return errors.Is(err, client.ErrCompacted)
		})
		outage.end(outage.processes)
		harness.StartAll(outage.processes)
		addBackend("after " + outage.name)
	}
}
