package partition

import (
	"context"
	"log/slog"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// Watch sends the clients of a server to other nodes while this one is partitioned, until ctx ends.
func Watch(ctx context.Context, view func() View, clients Server, log *slog.Logger) {
	var detector Detector
	var evictor *Evictor
	for range wait.Every(ctx, Tick) {
		if !detector.Observe(view()) {
			if evictor != nil {
				log.Info("no longer partitioned: accepting clients again")
			}
			evictor = nil
			continue
		}
		if evictor == nil {
			log.Warn("partitioned from the cluster: sending NATS clients and leaf nodes to other nodes")
			evictor = new(Evictor)
		}
		evictor.Evict(clients)
	}
}
