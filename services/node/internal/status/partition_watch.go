package status

import (
	"context"
	"log/slog"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// watchPartition sends the clients of a server to other nodes while this one is partitioned, until ctx ends.
// It calls report with the result of each check.
func watchPartition(ctx context.Context, scale timing.Scale, report func(partitioned bool), view func() partitionView, clients clientServer, log *slog.Logger) {
	var detector partitionDetector
	var evictor *clientEvictor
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
			evictor = new(clientEvictor)
		}
		evictor.Evict(clients)
	}
}
