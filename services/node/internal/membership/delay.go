package membership

import (
	"context"

	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// DelayShutdown is called when the node is told to stop. In a StatefulSet, it returns once the quorum no longer depends on this
// node.
func (j *Manager) DelayShutdown(ctx context.Context) {
	if j.Set == nil {
		return
	}
	var scale statefulset.Scale // the last known replica count, in case the Kubernetes API fails
	delayShutdown(ctx, j.Log, j.data.Options.Timing.Outage(), func(ctx context.Context) shutdownView {
		if replicas, err := j.Set.Replicas(ctx); err == nil {
			if replicas == 0 {
				return shutdownView{}
			}
			scale.Wanted = replicas
		}
		roster := j.data.Roster()
		view := shutdownView{
			Returns:   cluster.IsVoter(roster, j.data.NodeID) && !j.Set.Without(scale, j.data.Name),
			HasLeader: j.raft.Role().Leader != 0,
			Replicas:  scale.Wanted,
		}
		for _, m := range roster.Members {
			if m.Id != j.data.NodeID && cluster.IsVoter(roster, m.Id) {
				view.Peers = append(view.Peers, shutdownPeer{Name: m.Name, Ready: j.peerReady(ctx, m.Id), Leaving: j.Set.Without(scale, m.Name)})
			}
		}
		return view
	})
}

// peerReady asks another member whether it is ready.
func (j *Manager) peerReady(ctx context.Context, id uint64) bool {
	if !j.peers.Reachable(id) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, j.peers.CallTimeout(id))
	defer cancel()
	ready, err := j.peers.Call[bool](ctx, id, cluster.SubjectReady, nil)
	return err == nil && ready
}
