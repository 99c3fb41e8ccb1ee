package peer

import (
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
)

// examinePeer diagnoses why a member is unreachable, and logs the result if it has changed.
func (b *Bus) examinePeer(p *peer) {
	at := p.at.Load()
	if at.Address == "" {
		return
	}
	r := embedded.Route{Address: at.Address, Server: at.Name, Cluster: peerClusterName(b.cfg.ClusterID), Secret: embedded.RoutePassword("peer", b.cfg.Secret), From: b.server.NATS.ID(), TLS: b.cfg.RouteTLS, Own: b.cfg.announced()}
	trouble := r.Examine(p.ctx)
	if before := p.diagnosis.Swap(&trouble); trouble != "" && (before == nil || *before != trouble) && p.ctx.Err() == nil {
		b.server.Explain("no connection to "+at.Name, trouble, at.Address)
	}
}

// Trouble returns a message for operators that says why a peer is unreachable, or that its clock is skewed. It returns "" if no
// problem is known.
func (b *Bus) Trouble(id uint64) string {
	p := b.peer(id)
	if p == nil {
		return ""
	}
	if trouble := p.diagnosis.Load(); trouble != nil && !b.Reachable(id) {
		return *trouble
	}
	return clockProblem(time.Duration(p.clock.Load()))
}
