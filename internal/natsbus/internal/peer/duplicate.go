package peer

import (
	"context"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
)

// Twin detects a duplicate member: it reports whether a peer bus with cfg's name runs at an address.
// It is called before this node listens, so whatever answers is another process.
func Twin(ctx context.Context, cfg Config, address string) bool {
	r := embedded.Route{Address: address, Server: cfg.Name, Cluster: peerClusterName(cfg.ClusterID), Secret: embedded.RoutePassword("peer", cfg.Secret), TLS: cfg.RouteTLS, Own: cfg.announced()}
	return r.Examine(ctx) == ""
}

// RefusedAsDuplicate reports whether a member is unreachable because it knows another process by this node's name.
func (b *Bus) RefusedAsDuplicate(id uint64) bool { return b.Trouble(id) == embedded.Duplicate }
