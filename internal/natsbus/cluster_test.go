package natsbus_test

import (
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// upgradedNode belongs to a cluster of version 8.
type upgradedNode struct{}

func (upgradedNode) Announced() identity.Identity {
	return identity.Identity{Kind: identity.Node, UID: "00ff", Version: 8}
}
func (upgradedNode) Met(identity.Identity) {}

func TestServerThatAnnouncesNoClusterIsRefused(t *testing.T) {
	cfg := natsbus.ClientConfig{Name: "one", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret", Cluster: upgradedNode{}}
	own := must.In(t).Get(natsbus.StartClient(cfg))
	defer own.Close()
	cfg.Name, cfg.Cluster, cfg.Routes = "old", nil, []string{own.RouteAddress()}
	old := must.In(t).Get(natsbus.StartClient(cfg))
	defer old.Close()

	waittest.Until(t, "the refusal", func() bool { return len(own.Contacts()) > 0 })
	if routed := own.Routed(); len(routed) > 0 {
		t.Errorf("routes are left: %v", routed)
	}
}

// movingFanOut belongs to the cluster whose UID it holds.
type movingFanOut struct{ uid atomic.Value }

func (f *movingFanOut) Announced() identity.Identity {
	uid, _ := f.uid.Load().(string)
	return identity.Identity{Kind: identity.FanOut, UID: uid, Version: 8}
}
func (*movingFanOut) Met(identity.Identity) {}

func TestFanOutThatHasMovedIsNoContact(t *testing.T) {
	t.Parallel()
	source := &movingFanOut{}
	source.uid.Store("0bad")
	cfg := natsbus.ClientConfig{Name: "fan-out", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret", Cluster: source}
	fanOut := must.In(t).Get(natsbus.StartClient(cfg))
	defer fanOut.Close()
	// The node dials, because only that end is sure to see the other's identity before the route is closed.
	cfg.Name, cfg.Cluster, cfg.Routes = "one", upgradedNode{}, []string{fanOut.RouteAddress()}
	node := must.In(t).Get(natsbus.StartClient(cfg))
	defer node.Close()
	waittest.Until(t, "the refusal", func() bool { return len(node.Contacts()) > 0 })

	source.uid.Store(upgradedNode{}.Announced().UID)
	must.OK(t, fanOut.SetRoutes([]string{node.RouteAddress()}))
	waittest.Until(t, "the route", func() bool { return len(node.Routed()) > 0 })
	must.Equal(t, len(node.Contacts()), 0)
}
