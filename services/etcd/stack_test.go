package etcd

import (
	"context"
	"log/slog"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/node"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	patience   = 3 * time.Minute
	testSecret = "a-secret-of-this-test"
)

var testKey = api.SecretToken("gateway", testSecret)

// stack is a storage node and a gateway in this process, with clients.
type stack struct {
	etcd    *clientv3.Client
	conn    *grpc.ClientConn // for messages that clientv3 does not send
	kvorum  *client.Client
	nats    string // URL of the node
	address string // of the gateway
}

func startStack(t testing.TB) *stack {
	t.Helper()
	return startStackWith(t, Config{}, insecure.NewCredentials())
}

func startStackWith(t testing.TB, cfg Config, creds credentials.TransportCredentials) *stack {
	t.Helper()
	ports := harness.FreePorts(t, 4)
	quiet := slog.New(slog.DiscardHandler)
	startNode(t, ports)
	s := &stack{nats: "nats://" + ports[1], address: ports[3]}
	s.kvorum = mustconnect.Client(t, s.nats)
	waittest.Run(t, func(ctx context.Context) error {
		cfg.NATS, cfg.Key, cfg.Listen, cfg.ProgressInterval, cfg.Logger = s.nats, testKey, s.address, time.Minute, quiet
		return Run(ctx, cfg)
	})
	var err error
	if s.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{s.address}, DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(creds)}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.etcd.Close() })
	if s.conn, err = grpc.NewClient(s.address, grpc.WithTransportCredentials(creds),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true))); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	if _, err := s.etcd.Get(waittest.Context(t), "ready"); err != nil {
		t.Fatal(err)
	}
	return s
}

// startNode runs a storage node with the ports of its peers, clients and routes.
func startNode(t testing.TB, ports []string) {
	cfg := nodeConfig(t, "node-1", ports)
	cfg.Peers = []node.Peer{{Name: "node-1", Address: ports[0]}}
	waittest.Run(t, func(ctx context.Context) error { return node.Run(ctx, cfg) })
}

func nodeConfig(t testing.TB, name string, ports []string) node.Config {
	return node.Config{Name: name, NewCluster: name == "node-1", Token: "test", DataDir: t.TempDir(), Listen: ports[1], PeerListen: ports[0], RouteListen: ports[2],
		Secret: testSecret, Logger: slog.New(slog.DiscardHandler)}
}
