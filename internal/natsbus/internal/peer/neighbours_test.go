package peer

import (
	"net"
	"testing"
)

// Two servers on one machine, each with an address of its own and the same port, find
// each other by name as well.
func TestNeighboursByName(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip("this machine has one loopback address only: ", err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_ = l.Close()
	peers := map[uint64]Peer{1: {Name: "node-1", Address: "127.0.0.2:" + port}, 2: {Name: "node-2", Address: "localhost:" + port}}
	config := func(id uint64, listen string) Config {
		return Config{NodeID: id, ClusterID: 7, Name: peers[id].Name, Listen: listen + ":" + port, Peers: peers, Secret: "swordfish"}
	}
	two := config(2, "127.0.0.1")
	two.Peers = map[uint64]Peer{1: {Name: "node-1", Address: "127.0.0.2:1"}} // it waits to be called
	buses := map[uint64]*Bus{1: startPeer(t, config(1, "127.0.0.2"), &sink{}), 2: startPeer(t, two, &sink{})}
	mustConnect(t, buses)
}
