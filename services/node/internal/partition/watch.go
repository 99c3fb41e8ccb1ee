package partition

import (
	"context"
	"log/slog"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Watch sends the clients of a server to other nodes while this one is partitioned, until ctx ends.
// It calls report with the result of each check.
func Watch(ctx context.Context, scale timing.Scale, report func(partitioned bool), view func() View, clients Server, log *slog.Logger) {
	var detector Detector
	var evictor *Evictor
	for range wait.Every(ctx, scale.PartitionTick()) {
		partitioned := detector.Observe(view())
		report(partitioned)
		if !partitioned {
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
