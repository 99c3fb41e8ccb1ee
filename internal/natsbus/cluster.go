package natsbus

import (
	"context"
	"iter"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// Contacts returns the NATS servers of other Kvorum clusters whose route connections this server has refused in the last few
// seconds.
func (b *ClientBus) Contacts() []identity.Contact { return b.server.Guard.Contacts() }

// Routed returns the identities at the other end of this server's route connections.
func (b *ClientBus) Routed() []identity.Identity { return b.server.Guard.CheckRoutes() }

// Survey asks the servers at the given route addresses for their identities. It yields only servers that have this bus's secret
// and cluster name.
func (b *ClientBus) Survey(ctx context.Context, addresses []string) iter.Seq2[string, identity.Identity] {
	r := embedded.Route{Cluster: b.cfg.ClusterName, Secret: embedded.RoutePassword("client", b.cfg.Secret), TLS: b.cfg.RouteTLS}
	return r.Survey(ctx, addresses)
}

// AnnounceCluster tells the other servers that the identity in ClientConfig.Cluster has changed, and closes the routes to servers
// that now belong to another cluster.
func (b *ClientBus) AnnounceCluster() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.setRoutes(b.cfg.Routes)
}
