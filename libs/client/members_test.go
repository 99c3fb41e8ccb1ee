package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestUserFollowsTheMembers: the client of a user, who may do little on NATS, goes on with
// another member when the one that it was given has gone, and logs in there as well.
func TestUserFollowsTheMembers(t *testing.T) {
	status := &kvpb.StatusResponse{}
	var nodes []*natsbus.ClientBus
	for i := range 2 {
		cfg := natsbus.ClientConfig{Name: fmt.Sprint("node-", i), Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "kvorum", Secret: "secret-of-the-tests",
			Login: func(c natsbus.Credentials) (natsbus.Client, error) {
				if c.User != "alice" || c.Password != "wonder" {
					return natsbus.Client{}, api.Errorf(api.KindLoginFailed, "no")
				}
				return natsbus.Client{Principal: "7"}, nil
			}}
		for _, n := range nodes {
			cfg.Routes = append(cfg.Routes, n.RouteAddress())
		}
		n, err := natsbus.StartClient(cfg)
		must.OK(t, err)
		t.Cleanup(n.Close)
		nodes = append(nodes, n)
		status.Members = append(status.Members, &kvpb.Member{ClientAddress: strings.TrimPrefix(n.URL(), "nats://")})
	}
	body, err := proto.Marshal(status)
	must.OK(t, err)
	for _, n := range nodes {
		nc, err := n.Service()
		must.OK(t, err)
		must.OK(t, must.Err(nc.QueueSubscribe(natsbus.As("7")+api.SubjectStatus, "nodes", func(m *nats.Msg) { _ = m.Respond(body) })))
	}
	c, err := Connect(within(t, patience), "nats://alice:wonder@"+status.Members[0].ClientAddress)
	must.OK(t, err)
	defer c.Close()
	waittest.Until(t, "the client to learn the new member", func() bool { return slices.Contains(c.Conn().Servers(), nodes[1].URL()) })
	nodes[0].Close()
	if _, err := c.Status(within(t, patience)); err != nil {
		t.Error(err)
	}
}
