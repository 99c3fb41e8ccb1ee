package watch_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestFollowsTheMembers: a replica gets routes to nodes that came later, and keeps them when
// the node that it was started with has gone.
func TestFollowsTheMembers(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	var members atomic.Pointer[kvpb.StatusResponse]
	tell := func(addresses ...string) {
		status := new(kvpb.StatusResponse)
		for _, a := range addresses {
			status.Members = append(status.Members, &kvpb.Member{RouteAddress: a})
		}
		members.Store(status)
	}
	tells := func(bus *natsbus.ClientBus) {
		nc, err := bus.Service()
		if err == nil {
			_, err = nc.QueueSubscribe(api.SubjectStatus, "nodes", func(m *nats.Msg) {
				body, err := proto.Marshal(members.Load())
				if err != nil {
					t.Error(err)
				}
				_ = m.Respond(body)
			})
		}
		must.OK(t, err)
	}
	// Nodes that have no routes of their own are only found by who is told of them.
	joins := func(i int) *natsbus.ClientBus {
		bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: fmt.Sprint("node-", i), Listen: "127.0.0.1:0",
			RouteListen: "127.0.0.1:0", ClusterName: "kvorum", Secret: secret, Cluster: member{}})
		must.OK(t, err)
		t.Cleanup(bus.Close)
		tells(bus)
		return bus
	}
	tells(n.bus)
	second := joins(2)
	tell(n.bus.RouteAddress(), "", second.RouteAddress())
	start(t, n, "watch-1", 0)
	waittest.Until(t, "routes of the second node", func() bool { return second.Routes() == 2 })
	third := joins(3)
	tell(second.RouteAddress(), third.RouteAddress())
	n.bus.Close()
	waittest.Until(t, "routes of the third node", func() bool { return third.Routes() == 2 })
}
