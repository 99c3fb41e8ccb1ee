package peer

import (
	"cmp"
	"context"
	"iter"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// removedByAny is the value of headerRemoved from a node that has no cluster UID.
const removedByAny = "true"

func (c *Config) announced() identity.Identity {
	if c.Cluster == nil {
		return identity.Identity{}
	}
	return c.Cluster.Announced()
}

// remover returns the value to send in headerRemoved, which is normally this cluster's UID. A node accepts the news of its
// removal only from its own cluster.
func (b *Bus) remover() string { return cmp.Or(b.cfg.announced().UID, removedByAny) }

// Contacts returns the nodes of other clusters that were refused in the last seconds.
func (b *Bus) Contacts() []identity.Contact { return b.server.Guard.Contacts() }

// CallsOfOtherClusters returns how often a node with this node's secret, but with another ClusterID, has tried to connect.
func (b *Bus) CallsOfOtherClusters() int64 { return b.server.Guard.CallsUnderOtherNames() }

// Survey asks the peer buses at the given addresses for their identities. It yields only those that have cfg's secret. If cfg has
// a ClusterID, it also leaves out those with a different ClusterID.
func Survey(ctx context.Context, cfg Config, addresses []string) iter.Seq2[string, identity.Identity] {
	r := embedded.Route{Secret: embedded.RoutePassword("peer", cfg.Secret), TLS: cfg.RouteTLS}
	if cfg.ClusterID != 0 {
		r.Cluster = peerClusterName(cfg.ClusterID)
	}
	return r.Survey(ctx, addresses)
}
