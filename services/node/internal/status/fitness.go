package status

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// subjectFanOutPing is a subject to which every fan-out subscribes.
const subjectFanOutPing = "$SRV.PING.kvorum-watch"

// fitness has the facts that decide whether a node should take over the leadership. The zero value is an unfit node.
type fitness struct {
	voters int  // the number of voters that the node reaches, itself included
	fanOut bool // whether the node has a route to a watch fan-out
}

// ReportFitness keeps Raft informed of whether this node is fit to lead. When ctx ends, it reports the node as unfit.
func (s *Reporter) ReportFitness(ctx context.Context) {
	var reported fitness
	report := func(f fitness) {
		if f == reported {
			return
		}
		reported = f
		s.Raft.Do(func(m *member.Member) {
			m.Replica.SetFitness(f.voters)
			m.Replica.SetFanOutRoute(f.fanOut)
		})
	}
	defer report(fitness{})
	for range wait.Every(ctx, partitionTick) {
		voters := reachedVoters(s.partitionView(), s.Alarms(), s.Maintenance.Space.LowDisk())
		fanOut := s.Clients.Interest(subjectFanOutPing)
		if fanOut {
			s.fanOutSeen.Store(time.Now().UnixMilli())
		}
		report(fitness{voters: voters, fanOut: fanOut})
	}
}

// reachedVoters returns the number of voters that a node reaches, itself included. A voter counts only if the requests of its
// clients would reach this node too. The result is 0 if this node is not ready or lacks disk space. An exceeded storage quota is
// ignored: all nodes usually exceed the quota together, so no other node could take over.
func reachedVoters(view partitionView, alarms []string, lowDisk bool) int {
	if lowDisk || readiness(alarms) != nil {
		return 0
	}
	reaches := 1
	for _, peer := range view.Peers {
		if peer.Reachable && peer.Routed {
			reaches++
		}
	}
	return reaches
}
