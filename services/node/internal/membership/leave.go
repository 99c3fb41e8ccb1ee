package membership

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// leaveRetry is the delay between attempts to leave the cluster. Retries are normal, because a leader must transfer its
// leadership first, and other members may be leaving too.
const leaveRetry = 20 * time.Millisecond

// Leave removes this node from the cluster. The node remains a member if it is the last voter, or if the others still need it for
// a quorum when ctx ends.
func (j *Manager) Leave(ctx context.Context) {
	j.leave(ctx, func(err error) bool { return api.KindOf(err) != api.KindBadRequest })
}

// leave tries to remove this node from the cluster until that succeeds, ctx ends, or retry returns false for an error.
func (j *Manager) leave(ctx context.Context, retry func(error) bool) {
	for {
		err := j.remove(ctx, j.data.NodeID)
		if err == nil || api.KindOf(err) == api.KindNotFound { // an earlier attempt took effect
			err = j.recordRemoval()
		}
		if err == nil {
			j.Log.Info("this node has left the cluster")
			return
		}
		if !retry(err) || !wait.Sleep(ctx, leaveRetry) {
			j.Log.Warn("this node remains a member while it is down", "because", err)
			return
		}
	}
}

func (j *Manager) recordRemoval() error {
	return j.data.Update(func(m *roster.Membership) { *m = j.data.Annotate(*m); m.State = roster.StateRemoved })
}

func (j *Manager) remove(ctx context.Context, id uint64) error {
	leader := j.raft.Role().Leader
	if leader == 0 {
		return api.Errorf(api.KindNoLeader, "no leader is known")
	}
	_, err := j.peers.MemberRequest(ctx, leader, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Id: id})
	return err
}
