package membership

import (
	"context"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// promotionEvery is how often a node checks whether it may become a voter.
	promotionEvery = 250 * time.Millisecond
	// promotionNoticeEvery is how often it repeats why it may not.
	promotionNoticeEvery = time.Minute
)

// requestPromotion makes a node with --leave-on-stop a voter, once all other voters are available.
//
// Such a node is usually replaced under a new name, so one that is killed remains a voter that never
// returns. If its successors were promoted regardless, the absent voters would add up to a majority.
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

// awaitsPromotion reports whether this node is a learner that has added itself. An entry that an
// operator has reserved has a random id, and only the operator may promote it, or a standby.
func (j *Manager) awaitsPromotion() bool {
	me := j.data.Find(j.data.NodeID)
	return me.GetStaysLearner() && !j.data.Standby() && !cluster.IsVoter(j.data.Roster(), me.Id) && me.Id == cluster.JoinerID(me.Name, me.Incarnation)
}

// absentVoters names the voters that are not ready. A node that replaces one of them adds no voter
// in the end, so it waits for none.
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
