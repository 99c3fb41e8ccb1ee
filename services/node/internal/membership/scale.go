package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// Kubernetes does not tell a terminating pod why it is terminated. After a scale-down, the cluster must continue with fewer
// voters. In any other case, the pod returns with its data and must remain a member. The node tells these cases apart by the
// StatefulSet's replica count. If Kubernetes does not answer, the node remains a member, and after a scale-down the leader
// removes it later.
const (
	// countTimeout is how long a stopping node keeps trying to get the replica count.
	countTimeout = 10 * time.Second
	countRetry   = 200 * time.Millisecond
	// departMax is how long a node that was scaled down waits until the other members no longer need it for a quorum. The pod's
	// terminationGracePeriodSeconds must be longer.
	departMax = 4 * time.Minute
	// absentEvery is how often the leader looks for members that were scaled down, but stopped without leaving the cluster.
	absentEvery = 5 * time.Second
)

// LeaveIfScaledDown is called when the node is told to stop, and removes it from the cluster if the StatefulSet was scaled down.
// The node keeps serving until it has left: while other members are down, the cluster may need its data and its vote. prepare is
// called before the first attempt to leave.
func (j *Manager) LeaveIfScaledDown(ctx context.Context, prepare func()) {
	if j.Set == nil || !j.scaledDown(ctx) {
		return
	}
	j.Log.Info("the StatefulSet was scaled down: this node is leaving the cluster")
	prepare()
	ctx, cancel := context.WithTimeout(ctx, departMax)
	defer cancel()
	logged := time.Now()
	j.leave(ctx, func(err error) bool {
		if time.Since(logged) >= cluster.WaitingNotice {
			logged = time.Now()
			j.Log.Warn("this node cannot leave the cluster yet: it continues to serve", "because", err)
		}
		return true
	})
}

// scaledDown reports whether the StatefulSet no longer includes this node.
func (j *Manager) scaledDown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	for {
		scale, err := j.Set.Scale(ctx)
		if err == nil {
			return j.Set.Without(scale, j.data.Name)
		}
		if errors.Is(err, statefulset.ErrNone) || !wait.Sleep(ctx, countRetry) {
			j.Log.Warn("this node remains a member while it is down", "because", err)
			return false
		}
	}
}

// removeAbsent makes the leader remove unreachable members that the StatefulSet no longer includes.
func (j *Manager) removeAbsent(ctx context.Context) {
	for wait.Idle(ctx, absentEvery) {
		for _, m := range j.data.Others() {
			if !j.raft.Role().Leading || j.peers.Reachable(m.Id) {
				continue
			}
			scale, err := j.Set.Scale(ctx)
			if err == nil && j.Set.Without(scale, m.Name) {
				j.Log.Info("removing a member that is gone: the StatefulSet was scaled down", "member", cluster.DisplayName(m))
				err = j.remove(ctx, m.Id)
			}
			if err != nil && ctx.Err() == nil {
				j.Log.Warn("cannot remove an unreachable member", "member", cluster.DisplayName(m), "because", err)
			}
		}
	}
}

// ErrAlone means that a node without data waits for other members that will never start. No copy of their cluster's data is left,
// so the node must forget what it has learned about that cluster.
var ErrAlone = errors.New("the StatefulSet has one replica: this node bootstraps the cluster alone")

// checkFounders returns ErrAlone if the StatefulSet has no other pod, and no volume of another pod.
func (j *Manager) checkFounders(ctx context.Context) error {
	if j.Set == nil || j.data.Alone() {
		return nil
	}
	return j.checkFirst(ctx)
}

// othersWerePods reports whether all other members are unreachable pods of the StatefulSet. Only then does Kubernetes know every
// place that may have the cluster's data, because a member outside the StatefulSet has no volume claim.
func (j *Manager) othersWerePods() bool {
	return j.Set != nil && !slices.ContainsFunc(j.data.Others(), func(m *command.Member) bool {
		return j.peers.Reachable(m.Id) || !j.Set.Without(statefulset.Scale{Wanted: 1}, m.Name)
	})
}

// checkFirst returns ErrAlone if this node is the StatefulSet's first and only pod. If another pod's volume or an error prevents
// that conclusion, it logs the reason.
func (j *Manager) checkFirst(ctx context.Context) error {
	first, err := j.Set.First(ctx, j.data.Name)
	if err != nil {
		j.Log.Warn("this node cannot bootstrap a cluster alone", "because", err)
	} else if first {
		return ErrAlone
	}
	return nil
}
