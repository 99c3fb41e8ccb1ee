package client

import (
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// node is a NATS server with the address where clients reach it.
type node struct {
	*server.Server
	at string
}

// routed is so many servers of one NATS cluster, which tell clients nothing of each other.
// The fakes are at one more, which is no member.
func routed(t *testing.T, members int) (*bus, []node) {
	t.Helper()
	var all []node
	for range members + 1 {
		opts := &server.Options{
			Username: "user", Password: "secret", // in the URL that the client is given
			Cluster: server.ClusterOpts{Name: "kvorum", Host: "127.0.0.1", Port: server.RANDOM_PORT, NoAdvertise: true}}
		if len(all) > 0 {
			opts.Routes = server.RoutesFromStr("nats://" + all[0].ClusterAddr().String())
		}
		s := natstest.Start(t, opts)
		all = append(all, node{s, s.Addr().String()})
	}
	for _, s := range all {
		waittest.Until(t, "routes", func() bool { return s.NumRemotes() == members })
	}
	nc := connect.NATS(t, "nats://user:secret@"+all[members].at)
	return &bus{t: t, server: all[0].Server, user: "user:secret@", nc: nc}, all[:members]
}

// membership is what the fake nodes tell of the members.
type membership struct {
	mu  sync.Mutex
	now []*kvpb.Member
}

func (m *membership) set(addresses ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now = nil
	for _, a := range addresses {
		m.now = append(m.now, &kvpb.Member{ClientAddress: a})
	}
}

func (b *bus) tells(m *membership) *calls {
	b.serve("kv.put.>", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
	return b.serve(api.SubjectStatus, func(int, *nats.Msg) *nats.Msg {
		m.mu.Lock()
		defer m.mu.Unlock()
		return answers(&kvpb.StatusResponse{Members: m.now})
	})
}

func knows(c *client.Client, n node) func() bool {
	return func() bool { return slices.Contains(c.Conn().Servers(), "nats://"+n.at) }
}

// TestFollowsTheMembers: a client that was given one node goes on although that one and
// the next are gone, unless it is to use no other.
func TestFollowsTheMembers(t *testing.T) {
	t.Parallel()
	b, nodes := routed(t, 3)
	var members membership
	b.tells(&members)
	c, stays := b.client(), b.client(client.GivenServersOnly())
	for i, n := range nodes[:2] {
		next := nodes[i+1]
		members.set("", n.at, next.at) // those before are removed
		waittest.Until(t, "the client knows the next node", knows(c, next))
		n.Shutdown()
		must.OK(t, must.Err(c.Put(deadline(t), "/a", nil)))
		if at := c.Conn().ConnectedAddr(); at != next.at {
			t.Fatalf("connected to %s, want %s", at, next.at)
		}
	}
	if got := stays.Conn().Servers(); len(got) != 1 {
		t.Errorf("the other would connect to %v", got)
	}
}

// TestUnreachableMembersAreLeftOut: what does not answer, or belongs to another cluster, is
// never tried when the connection breaks.
func TestUnreachableMembersAreLeftOut(t *testing.T) {
	t.Parallel()
	b, nodes := routed(t, 2)
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer hung.Close()
	var members membership
	other := newBus(t).server
	members.set(other.Addr().String(), hung.Addr().String(), "no address", nodes[0].at, nodes[1].at)
	b.tells(&members)
	c := b.client()
	waittest.Until(t, "the client knows the other member", knows(c, nodes[1]))
	waittest.Until(t, "the client has been at the other cluster", func() bool {
		v, err := other.Varz(nil)
		return err == nil && v.TotalConnections >= 2 && v.Connections == 1 // one is the test's
	})
	if got := c.Conn().Servers(); len(got) != 2 || got[0] != "nats://"+nodes[0].at {
		t.Errorf("it would connect to %v", got)
	}
}

// TestMembersWithoutAddresses: nothing changes for a client of nodes that tell none.
func TestMembersWithoutAddresses(t *testing.T) {
	t.Parallel()
	b, nodes := routed(t, 1)
	var members membership
	members.set("", "")
	asked := b.tells(&members)
	c := b.client()
	waittest.Until(t, "it asks", func() bool { return len(asked.all()) > 0 })
	if got := c.Conn().Servers(); len(got) != 1 || got[0] != "nats://"+nodes[0].at {
		t.Errorf("it would connect to %v", got)
	}
}
