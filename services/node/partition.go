package node

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/partition"
)

// watchPartition sends clients to other nodes while this one is partitioned, until ctx ends.
func (n *Node) watchPartition(ctx context.Context) {
	ticker := time.NewTicker(partition.Tick)
	defer ticker.Stop()
	var detector partition.Detector
	var evictor *partition.Evictor
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !detector.Observe(n.partitionView(ctx)) {
			if evictor != nil {
				n.log.Info("no longer partitioned: clients may stay")
			}
			evictor = nil
			continue
		}
		if evictor == nil {
			n.log.Warn("partitioned from the cluster: sending NATS clients and leaf nodes to other nodes")
			evictor = new(partition.Evictor)
		}
		evictor.Evict(n.clients)
	}
}

func (n *Node) partitionView(ctx context.Context) partition.View {
	role, roster := n.consensus.role.Load(), n.seat.roster()
	routed := func(node string) bool { return n.clients.Interest(api.SubjectStatus + "." + node) }
	v := partition.View{Leader: role.Serving || role.Leader != 0 && !role.Leading, Voter: isVoter(roster, n.id)}
	v.Routed = v.Leader && routed(n.name(role.Leader))
	for _, m := range roster.Members {
		if m.Id == n.id || !isVoter(roster, m.Id) {
			continue
		}
		v.Peers = append(v.Peers, partition.Peer{
			Reachable: n.peers.Reachable(m.Id),
			// A firewall may refuse connections too, but an open route outlasts that for seconds.
			Stopped: func() bool { return !routed(m.Name) && partition.Refused(ctx, m.PeerAddress, m.ClientAddress) },
		})
	}
	return v
}
