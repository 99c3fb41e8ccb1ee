package peer_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/peer"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
)

var clientConfig = natsbus.ClientConfig{Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "swordfish"}

// Clients and nodes share no server and no connection: while clients saturate
// the client bus, all of a node's messages arrive, in order.
func TestFloodOfClientsLeavesPeersAlone(t *testing.T) {
	peers, sinks := peer.StartCluster(t, 2)
	b := must.In(t).Get(natsbus.StartClient(clientConfig))
	t.Cleanup(b.Close)
	stop, stopped := make(chan struct{}), make(chan struct{})
	flood, subscriber := connect.NATS(t, b.URL()), connect.NATS(t, b.URL())
	must.In(t).Get(subscriber.Subscribe("flood", func(*nats.Msg) {}))
	must.OK(t, subscriber.Flush())
	go func() {
		defer close(stopped)
		for data := make([]byte, 1024); ; {
			select {
			case <-stop:
				return
			default:
				_ = flood.Publish("flood", data)
			}
		}
	}()
	const count = 5000
	for i := range uint64(count) {
		if !peers[1].Send(2, []*raftpb.Message{peer.RaftMessage(i)}) {
			t.Fatal("a heartbeat did not fit")
		}
	}
	testkit.MustEventually(t, "all messages", func() bool { return len(sinks[2].Indexes(1)) == count })
	close(stop)
	<-stopped
	for i, index := range sinks[2].Indexes(1) {
		if index != uint64(i) {
			t.Fatalf("message %d in place %d", index, i)
		}
	}
}

func TestCloseLeavesNoGoroutine(t *testing.T) {
	before := runtime.NumGoroutine()
	buses, _ := peer.StartCluster(t, 3)
	client, err := natsbus.StartClient(clientConfig)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Service(); err != nil {
		t.Fatal(err)
	}
	for _, b := range buses {
		b.Close()
		b.Close() // again does nothing
		if b.Send(1, nil) || b.Send(2, []*raftpb.Message{peer.RaftMessage(1)}) {
			t.Error("a closed bus sends")
		}
	}
	client.Close()
	testkit.MustEventually(t, "no goroutine is left", func() bool { return runtime.NumGoroutine() <= before })
}

// Both buses accept exactly the primary and the secondary secret. An unset secondary secret is
// not the empty secret, whose derived credentials anybody can compute.
func TestAcceptedSecrets(t *testing.T) {
	for _, secondary := range []string{"", "second"} {
		peerCfg := peer.Configs(t, 7, 1)[1]
		peerCfg.Secret, peerCfg.SecondarySecret = "first", secondary
		peers := peer.StartOne(t, peerCfg, &peer.Sink{})
		clients, err := natsbus.StartClient(natsbus.ClientConfig{
			Name: "n", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "c", Secret: "first", SecondarySecret: secondary,
			Login: func(c natsbus.Credentials) (natsbus.Client, error) {
				if c.Proven == "" {
					return natsbus.Client{}, embedded.ErrNoSecret
				}
				return natsbus.Client{Principal: c.Proven}, nil
			},
		})
		must.OK(t, err)
		t.Cleanup(clients.Close)
		must.OK(t, clients.SetRoutes(nil)) // reloads the server's options
		for secret, want := range map[string]bool{"first": true, "second": secondary != "", "third": false, "": false} {
			for bus, r := range map[string]embedded.Route{
				"peer":   {Address: peers.Address(), Cluster: peer.ClusterName(7), Secret: embedded.RoutePassword("peer", secret)},
				"client": {Address: clients.RouteAddress(), Cluster: "c", Secret: embedded.RoutePassword("client", secret)},
			} {
				testkit.MustEventually(t, "the "+bus+" bus to judge the secret "+secret, func() bool {
					trouble := r.Examine(t.Context())
					return want && trouble == "" || !want && strings.Contains(trouble, "different cluster secret")
				})
			}
			for _, principal := range []string{"system", "gateway"} {
				nc, err := nats.Connect(clients.URL(), nats.Token(natsbus.SecretToken(principal, secret)), nats.Timeout(testkit.Patience))
				nc.Close()
				if (err == nil) != want {
					t.Errorf("secondary %q, %s token of %q: %v", secondary, principal, secret, err)
				}
			}
		}
	}
}
