package natsbus

import (
	"context"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ExplainRoutes logs why this server cannot connect to the other servers, whenever it has no route to any of them. It runs until
// ctx ends. A reason is logged only when it changes.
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
			// Do not log LeadsBack: the configured addresses may include this server's own.
			if trouble != "" && trouble != embedded.LeadsBack && trouble != logged[address] && ctx.Err() == nil {
				b.server.Explain("no route to other servers of the client bus", trouble, address)
			}
			logged[address] = trouble
		}
	}
}
