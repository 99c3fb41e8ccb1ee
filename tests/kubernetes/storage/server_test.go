//go:build apiserver

package storage

import (
	"flag"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

var etcd = flag.String("etcd", "", "path of an etcd server to test instead of Kvorum")

func TestMain(m *testing.M) { harness.Main(m) }

// startServer returns a client of a new server that has never been written to. harness.Start would write a key.
func startServer(t *testing.T, flags ...string) *kubernetes.Client {
	t.Helper()
	dir, ports := t.TempDir(), harness.FreePorts(t, 4)
	endpoint := ports[0]
	if *etcd != "" {
		url := "http://" + endpoint
		flags = append(flags, "--data-dir", dir, "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", "http://"+ports[1])
		harness.NewProcess(t, "etcd", *etcd, flags...).Start()
	} else {
		nodes := []process.Node{{
			Name: "node-1", DataDir: dir, SecretFile: must.TempFile(t, "secret", "a-secret-of-this-test-alone"),
			Listen: ports[1], PeerListen: ports[2], RouteListen: ports[3],
		}}
		flags = append(flags, "--etcd-listen", endpoint)
		harness.NewProcess(t, "node-1", filepath.Join(harness.Bin(), "kvorum-node"), append(nodes[0].Args(nodes, nodes), flags...)...).Start()
	}
	client := must.In(t).Get(kubernetes.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
	t.Cleanup(func() { client.Close() })
	ctx := waittest.Context(t)
	waittest.Until(t, "a linearizable read", func() bool { return must.Err(client.KV.Get(ctx, "ready")) == nil })
	return client
}
