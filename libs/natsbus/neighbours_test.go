package natsbus

import (
	"net"
	"net/url"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// Two servers on one machine, each with an address of its own and the same port, find
// each other by name as well.
func TestNeighboursByName(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip("this machine has one loopback address only: ", err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_ = l.Close()
	peers := map[uint64]Peer{1: {Name: "node-1", Address: "127.0.0.2:" + port}, 2: {Name: "node-2", Address: "localhost:" + port}}
	config := func(id uint64, listen string) PeerConfig {
		return PeerConfig{NodeID: id, ClusterID: 7, Name: peers[id].Name, Listen: listen + ":" + port, Peers: peers, Secret: "swordfish"}
	}
	two := config(2, "127.0.0.1")
	two.Peers = map[uint64]Peer{1: {Name: "node-1", Address: "127.0.0.2:1"}} // it waits to be called
	buses := map[uint64]*PeerBus{1: startPeer(t, config(1, "127.0.0.2"), &sink{}), 2: startPeer(t, two, &sink{})}
	mustConnect(t, buses)
}

// Only a name that the server would take for itself by mistake is exchanged: others are
// looked up again for each connection.
func TestNamesStay(t *testing.T) {
	for _, c := range []struct{ listen, route, want string }{
		{"127.0.0.2", "localhost:7000", "127.0.0.1:7000"},
		{"127.0.0.2", "localhost:7001", "localhost:7001"},
		{"127.0.0.1", "localhost:7000", "localhost:7000"},
		{"0.0.0.0", "localhost:7000", "localhost:7000"},
		{"127.0.0.2", "10.0.0.1:7000", "10.0.0.1:7000"},
	} {
		r := &url.URL{Host: c.route}
		opts := &server.Options{Cluster: server.ClusterOpts{Host: c.listen, Port: 7000}, Routes: []*url.URL{r}}
		nameNeighbours(opts)
		if r.Host != c.want {
			t.Errorf("%+v: %s", c, r.Host)
		}
	}
}

// A route stays as it is while its address does, whatever the name stands for meanwhile:
// the server would take another one for a new route, and cut the connection.
func TestRoutesStay(t *testing.T) {
	var e embedded
	for _, listen := range []string{"127.0.0.2", "0.0.0.0"} {
		opts := &server.Options{Cluster: server.ClusterOpts{Host: listen, Port: 7000}}
		if err := e.prepare(opts, []string{"localhost:7000"}); err != nil || opts.Routes[0].Host != "127.0.0.1:7000" {
			t.Errorf("%s: route to %v, %v", listen, opts.Routes, err)
		}
	}
}
