package peer

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/tests/harness"
)

const patience = testkit.Patience

var eventually, mustEventually = testkit.Eventually, testkit.MustEventually

func first[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	return testkit.First(t, c)
}

func TestMain(m *testing.M) {
	if runChild() {
		return
	}
	os.Exit(m.Run())
}

// sink is a bus.Handler that keeps what it gets.
type sink struct {
	mu      sync.Mutex
	indexes map[uint64][]uint64
	lost    []uint64
}

func (s *sink) Receive(from uint64, msgs []*raftpb.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexes == nil {
		s.indexes = map[uint64][]uint64{}
	}
	for _, m := range msgs {
		s.indexes[from] = append(s.indexes[from], m.GetIndex())
	}
}

func (s *sink) PeerLost(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = append(s.lost, id)
}

func (s *sink) count(from uint64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.indexes[from])
}

func (s *sink) lostPeers() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]uint64(nil), s.lost...)
}

func raftMessage(index uint64) *raftpb.Message { return &raftpb.Message{Index: &index} }

// peerConfigs are those of a cluster of n nodes on loopback, by id from 1.
func peerConfigs(t *testing.T, cluster uint64, n int) map[uint64]Config {
	peers := map[uint64]Peer{}
	for i, address := range harness.FreePorts(t, n) {
		peers[uint64(i)+1] = Peer{Name: fmt.Sprintf("c%d-node-%d", cluster, i+1), Address: address}
	}
	configs := map[uint64]Config{}
	for id, p := range peers {
		configs[id] = Config{
			NodeID: id, ClusterID: cluster, Name: p.Name, Listen: p.Address, Peers: peers, Secret: "swordfish",
		}
	}
	return configs
}

func startPeer(t *testing.T, cfg Config, h *sink) *Bus {
	t.Helper()
	b, err := Start(context.Background(), cfg, h)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

// startPeers starts a cluster and waits until all reach each other.
func startPeers(t *testing.T, n int) (map[uint64]*Bus, map[uint64]*sink) {
	t.Helper()
	buses, sinks := map[uint64]*Bus{}, map[uint64]*sink{}
	for id, cfg := range peerConfigs(t, 7, n) {
		sinks[id] = &sink{}
		buses[id] = startPeer(t, cfg, sinks[id])
	}
	mustConnect(t, buses)
	return buses, sinks
}

func mustConnect(t *testing.T, buses map[uint64]*Bus) {
	t.Helper()
	for id, b := range buses {
		for other := range buses {
			mustEventually(t, fmt.Sprintf("%d reaches %d", id, other), func() bool {
				return id == other || b.Reachable(other) && hasAllRoutes(b, other)
			})
		}
	}
}

// hasAllRoutes checks the route of each account. One of them is enough for a peer to be reachable.
func hasAllRoutes(b *Bus, peer uint64) bool {
	id := fmt.Sprint(peer)
	for name, subject := range map[string]string{accountRaft: subjectFrame + id, accountSnapshot: subjectSnapshot + id, accountForward: subjectForward + id + ".x"} {
		if account, err := b.server.NATS.LookupAccount(name); err != nil || !account.SubscriptionInterest(subject) {
			return false
		}
	}
	return true
}
