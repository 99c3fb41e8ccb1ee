package etcd

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// members of both clusters.
const members = 3

// server is one of the two that are compared.
type server struct {
	name     string
	real     bool   // an etcd
	endpoint string // host:port
	dir      string // for files of the cases
	conn     *grpc.ClientConn
	client   *clientv3.Client
	stopTwo  func() // takes the quorum away, for good
}

// startServers starts the clusters to compare, an etcd first.
func startServers(t *testing.T) (pair [2]*server) {
	first := startEtcd(t, "etcd")
	if *twin {
		second := startEtcd(t, "twin")
		return [2]*server{first(), second()}
	}
	key := must.TempFile(t, "key", []byte(api.SecretToken("gateway", "a-secret-of-this-test-alone"))) // harness's
	c := harness.Start(t, harness.Options{Nodes: members, Gateways: 1, Inside: *inside, GatewayFlags: []string{"--secret-file", key}})
	ours := &server{name: "kvorum", endpoint: c.Etcd[0], dir: t.TempDir()}
	ours.stopTwo = func() { c.Nodes[1].Kill(); c.Nodes[2].Kill() }
	ours.connect(t)
	return [2]*server{first(), ours}
}

// startEtcd starts an etcd with its default settings, apart from syncing and the cost of password
// hashes. The function waits for it.
func startEtcd(t *testing.T, name string) func() *server {
	t.Helper()
	addresses := harness.FreePorts(t, 2*members)
	peers, clients := addresses[:members], addresses[members:]
	var initial []string
	for i, peer := range peers {
		initial = append(initial, fmt.Sprintf("node-%d=http://%s", i+1, peer))
	}
	dir := t.TempDir()
	stop := make([]func(), members)
	for i := range members {
		node := fmt.Sprintf("node-%d", i+1)
		stop[i] = startMember(t, name, filepath.Join(dir, node), peers[i], clients[i], "--bcrypt-cost=4", "--name", node, "--initial-cluster", strings.Join(initial, ","))
	}
	return func() *server {
		s := &server{name: name, real: true, dir: dir}
		leader := s.findLeader(t, clients)
		s.endpoint = clients[leader]
		s.stopTwo = func() { stop[(leader+1)%members](); stop[(leader+2)%members]() }
		s.connect(t)
		return s
	}
}

// startMember starts an etcd that does not sync.
func startMember(t *testing.T, of, dir, peer, client string, flags ...string) (stop func()) {
	t.Helper()
	peer, client = "http://"+peer, "http://"+client
	p := harness.NewProcess(t, filepath.Base(dir)+" of "+of, etcdPath, append(flags, "--data-dir", dir, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--listen-client-urls", client, "--advertise-client-urls", client, "--log-level", "panic", "--unsafe-no-fsync")...)
	p.Start()
	return p.Kill
}

// findLeader waits for a leader: cases talk to it, so that nothing of what they
// see depends on how far a follower is.
func (s *server) findLeader(t *testing.T, endpoints []string) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i := 0; ; i = (i + 1) % len(endpoints) {
		conn, err := dial(endpoints[i])
		if err != nil {
			t.Fatal(err)
		}
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true))
		conn.Close()
		if ctx.Err() != nil {
			t.Fatalf("%s has no leader: %v", s.name, err)
		}
		if err == nil && r.Leader != 0 && r.Leader == r.Header.MemberId {
			return i
		}
	}
}

func (s *server) connect(t *testing.T) {
	t.Helper()
	var err error
	if s.conn, err = dial(s.endpoint); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	if s.client, err = clientv3.New(clientv3.Config{Endpoints: []string{s.endpoint}, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.client.Close() })
}

func dial(endpoint string, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(endpoint, append(more, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30)))...)
}
