package membership

import (
	"context"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// promotionEvery is how often a node checks whether it may become a voter.
	promotionEvery = 250 * time.Millisecond
	// promotionNoticeEvery is how often the node logs why it may not become a voter yet.
	promotionNoticeEvery = time.Minute
)

// requestPromotion makes a node with --leave-on-stop a voter, once all other voters are available.
//
// A node with --leave-on-stop is usually replaced by a node with a new name. So if it is killed, it remains a voter that never
// returns. If the new nodes were promoted while such voters are absent, the absent voters would eventually be a majority.
func (j *Manager) requestPromotion(ctx context.Context) {
	noticeAt := time.Now().Add(cluster.WaitingNotice)
	for wait.Sleep(ctx, promotionEvery) && j.awaitsPromotion() {
		if j.raft.Barrier(ctx) != nil {
			continue
		}
		absent := j.absentVoters(ctx)
		if len(absent) == 0 {
			_, err := j.peers.MemberRequest(ctx, j.raft.Role().Leader, api.SubjectMemberPromote, &kvpb.MemberPromoteRequest{Id: j.data.NodeID})
			if err != nil {
				j.Log.Debug("this node was not promoted yet", "because", err)
			}
		} else if time.Now().After(noticeAt) {
			noticeAt = time.Now().Add(promotionNoticeEvery)
			j.Log.Warn("this node has caught up, but remains a learner while voters are unavailable: start them, or remove them with `kvorum member remove`",
				"voters", strings.Join(absent, ","))
		}
	}
}

// awaitsPromotion reports whether this node is a learner that has added itself, and so may request its own promotion. It is false
// for a standby. It is also false for a node in a roster entry that an operator has reserved: such an entry has a random id, and
// only the operator may promote it.
func (j *Manager) awaitsPromotion() bool {
	me := j.data.Find(j.data.NodeID)
	return me.GetStaysLearner() && !j.data.Standby() && !cluster.IsVoter(j.data.Roster(), me.Id) && me.Id == cluster.JoinerID(me.Name, me.Incarnation)
}

// absentVoters returns the names of the voters that are not ready. It returns nil if this node replaces one of those voters,
// because promoting this node then raises the number of voters only briefly.
func (j *Manager) absentVoters(ctx context.Context) (names []string) {
	for _, m := range j.data.Others() {
		if !cluster.IsVoter(j.data.Roster(), m.Id) || j.peerReady(ctx, m.Id) {
			continue
		}
		if m.Id == j.data.Get().Replaces {
			return nil
		}
		names = append(names, m.Name)
	}
	return names
}
