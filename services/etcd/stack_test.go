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
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var err error
	if s.kvorum, err = client.Connect(ctx, s.nats); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.kvorum.Close)
	run(t, func(ctx context.Context) error {
		cfg.NATS, cfg.Key, cfg.Listen, cfg.ProgressInterval, cfg.Logger = s.nats, testKey, s.address, time.Minute, quiet
		return Run(ctx, cfg)
	})
	if s.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{s.address}, DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(creds)}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.etcd.Close() })
	if s.conn, err = grpc.NewClient(s.address, grpc.WithTransportCredentials(creds),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true))); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	if _, err := s.etcd.Get(ctx, "ready"); err != nil {
		t.Fatal(err)
	}
	return s
}

// startNode runs a storage node with the ports of its peers, clients and routes.
func startNode(t testing.TB, ports []string) {
	cfg := nodeConfig(t, "node-1", ports)
	cfg.Peers = []node.Peer{{Name: "node-1", Address: ports[0]}}
	run(t, func(ctx context.Context) error { return node.Run(ctx, cfg) })
}

func nodeConfig(t testing.TB, name string, ports []string) node.Config {
	return node.Config{Name: name, NewCluster: name == "node-1", Token: "test", DataDir: t.TempDir(), Listen: ports[1], PeerListen: ports[0], RouteListen: ports[2],
		Secret: testSecret, Logger: slog.New(slog.DiscardHandler)}
}

// run runs something until the test ends.
func run(t testing.TB, f func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
