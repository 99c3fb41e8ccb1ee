package cluster

import (
	"fmt"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// TokenListener notices the members of a running cluster that has this node's token, whatever its initial members were. The peer
// bus cannot show the token, because its name is a hash of both. The client bus is named after the token alone.
type TokenListener struct {
	bus *natsbus.ClientBus
	met atomic.Bool
}

// ListenForToken accepts routes at this node's route address. It admits no clients, and dials nobody.
func (v *View) ListenForToken() (*TokenListener, error) {
	o, l := &v.Options, &TokenListener{}
	routeTLS, err := o.routeTLS()
	if err != nil {
		return nil, err
	}
	l.bus, err = natsbus.StartClient(natsbus.ClientConfig{
		Name: v.Name + "-" + HexID(v.NodeID), RouteListen: o.RouteListen, ClusterName: v.Token, Secret: o.Secret, SecondarySecret: o.SecondarySecret,
		RouteTLS: routeTLS, ElectionTimeout: o.Timing.Election(), Cluster: l,
	})
	if err != nil {
		return nil, fmt.Errorf("listening for former members: %w", err)
	}
	return l, nil
}

// Announced implements identity.Source. The listener counts as a fan-out, because members close the routes of a node without a
// cluster UID at once.
func (*TokenListener) Announced() identity.Identity { return identity.Identity{Kind: identity.FanOut} }

// Met implements identity.Source. A fan-out does not count, because it moves to the restored cluster.
func (l *TokenListener) Met(other identity.Identity) {
	if other.Kind == identity.Node && other.UID != "" {
		l.met.Store(true)
	}
}

// MetMember reports whether a member of a running cluster has opened a route.
func (l *TokenListener) MetMember() bool { return l.met.Load() }

// Close frees the route address.
func (l *TokenListener) Close() { l.bus.Close() }
