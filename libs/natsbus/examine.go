package natsbus

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/natsbus/internal/embedded"
)

// ExplainRoutes logs why this server has a route to no other, each reason once, until
// ctx ends.
func (b *ClientBus) ExplainRoutes(ctx context.Context) {
	logged := map[string]string{}
	for pause := embedded.ExamineAfter; wait.Sleep(ctx, pause); pause = embedded.ExamineEvery {
		if b.Routes() > 0 {
			clear(logged)
			continue
		}
		b.mu.Lock()
		addresses := b.cfg.Routes
		b.mu.Unlock()
		for _, address := range addresses {
			r := embedded.Route{Address: address, Cluster: b.cfg.ClusterName, Secret: embedded.RoutePassword("client", b.cfg.Secret), From: b.server.NATS.ID(), TLS: b.cfg.RouteTLS}
			trouble := r.Examine(ctx)
			// A list of all servers has this one in it, too.
			if trouble != "" && trouble != embedded.LeadsBack && trouble != logged[address] && ctx.Err() == nil {
				b.server.Explain("no route to other servers of the client bus", trouble, address)
			}
			logged[address] = trouble
		}
	}
}
