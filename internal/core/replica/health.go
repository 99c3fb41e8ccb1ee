package replica

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// quorum remembers when each peer was heard last.
type quorum struct {
	self   uint64
	voters []uint64
	last   map[uint64]int64
}

func newQuorum(self uint64, voters []uint64) quorum {
	return quorum{self: self, voters: voters, last: map[uint64]int64{}}
}

func (q *quorum) heard(id uint64, now int64) { q.last[id] = now }

// restart counts every voter as heard now: a new leader has just won a quorum.
func (q *quorum) restart(now int64) {
	for _, id := range q.voters {
		q.last[id] = now
	}
}

// lastHeard is the newest time at which a quorum, this node included, had been
// heard.
func (q *quorum) lastHeard(now int64) int64 {
	times := make([]int64, 0, 7)
	for _, id := range q.voters {
		if id == q.self {
			times = append(times, now)
		} else {
			times = append(times, q.last[id])
		}
	}
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// heardWithin reports whether a peer has sent anything in the last nanos. Raft's
// RecentActive cannot tell: it is cleared at every election timeout.
func (r *Replica) heardWithin(id uint64, nanos int64) bool {
	at, ok := r.quorum.last[id]
	return ok && r.now-at <= nanos
}

// LeaderSilence is the time in nanoseconds since this node last heard another one lead, or since its start.
func (r *Replica) LeaderSilence() int64 { return r.now - r.leaderHeard }

// followersHeard counts the other voters that this node has heard lately.
func (r *Replica) followersHeard() (count int) {
	for _, id := range r.voters {
		if id != r.cfg.ID && r.heardWithin(id, r.quorumSilence()) {
			count++
		}
	}
	return count
}

// voted notes a vote of this node. Its election needs a sync on a quorum and a round trip, and a new
// campaign would discard the votes. So the election timers stand still for that long. Candidates that split
// the vote resume in the order of their ranks.
func (r *Replica) voted(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgVoteResp && !m.GetReject() {
		r.campaign.voted(m, r.now)
		r.votingUntil = r.now + r.QuorumLatency() + (1+r.rank(0))*r.reports.distance
	}
}

// yields breaks the tie between nodes whose pre-votes cross, and reports whether to drop m for that. Raft grants
// both pre-votes, so both nodes would become candidates and split the vote. Instead, a node waits for the
// election of a rival that has a longer log, or the same log and a lower id. It waits only once for each
// term, because the rival may reach no quorum. In a fast cluster, the ranks keep campaigns apart, and nobody waits.
func (r *Replica) yields(m *raftpb.Message) bool {
	if t := m.GetType(); t != raftpb.MsgPreVote && t != raftpb.MsgPreVoteResp || r.QuorumLatency()+r.reports.distance < 4*campaignStep {
		return false
	}
	if m.GetType() == raftpb.MsgPreVote {
		st := r.rn.BasicStatus()
		better := cmp.Or(cmp.Compare(m.GetLogTerm(), r.lastTerm), cmp.Compare(m.GetIndex(), r.lastIndex), cmp.Compare(r.cfg.ID, m.GetFrom())) > 0
		if better && st.Lead == 0 && m.GetTerm() > max(st.GetTerm(), r.yieldedTerm) {
			r.yieldedTerm = m.GetTerm()
			r.votingUntil = max(r.votingUntil, r.now+r.QuorumLatency()+r.reports.distance)
		}
	}
	return m.GetType() == raftpb.MsgPreVoteResp && !m.GetReject() && r.now < r.votingUntil
}

// awaitsVotes reports whether the election timers stand still: see voted and yields.
func (r *Replica) awaitsVotes() bool {
	return r.role.Leader == 0 && (r.now < r.votingUntil || r.disk.outstanding > 0)
}

// campaign is what a follower does about a leader that is gone.
type campaign struct {
	next  int64 // when to campaign, 0: not at all
	until int64
	began int64 // the time of the first pre-vote, 0 before it
	rank  int64 // among the survivors
}

// voted postpones the next campaign after m, a vote of this node, because a campaign would abort that
// election.
//
// A candidate's election takes a round trip, which is at most what its pre-vote took. Candidates
// that split the vote try again in the order of their ranks, each that much after the other.
func (c *campaign) voted(m *raftpb.Message, now int64) {
	switch {
	case c.next == 0:
	case m.GetTo() != m.GetFrom() || c.began == 0:
		c.next = now + 4*campaignStep
	default:
		c.next = now + (1+c.rank)*(now-c.began+campaignStep)
	}
}

// PeerLost takes the hint that a peer died. If it is the leader, this node
// forgets it, so that it may vote for another, and campaigns: first the lowest
// id among the survivors, the next one campaignStep or a round trip later, since two that
// campaign together split the vote. A wrong hint does no harm: the leader's
// next heartbeat ends it.
func (r *Replica) PeerLost(id uint64) {
	r.resetBackoff(id) // it may return with a larger disk
	r.reports.Forget(id)
	if id == r.cfg.ID || r.rn.BasicStatus().Lead != id {
		return
	}
	if err := r.rn.ForgetLeader(); err != nil || r.behind() {
		return
	}
	rank := r.rank(id)
	first := r.now + 1 + rank*max(campaignStep, r.reports.distance)
	r.campaign = campaign{next: first, until: first + campaignFor, rank: rank}
}

// checkLeader takes a leader that was silent for ElectionTicks for lost: one that
// hangs keeps its connections open. Raft's own timeout comes up to as much
// later, and at random. Ticks are counted and not time, so that a node that slept
// itself does not blame the leader.
func (r *Replica) checkLeader() {
	if r.silence++; r.silence >= r.cfg.Tuning.ElectionTicks {
		r.silence = 0
		if lead := r.rn.BasicStatus().Lead; lead != 0 {
			r.PeerLost(lead)
		}
	}
}

// rank is this node's place by id among the voters other than one.
func (r *Replica) rank(without uint64) (rank int64) {
	for _, v := range r.voters {
		if v != without && v < r.cfg.ID {
			rank++
		}
	}
	return rank
}

func (r *Replica) maybeCampaign() {
	c := &r.campaign
	if c.next == 0 {
		return
	}
	st := r.rn.BasicStatus()
	if st.Lead != 0 || r.now > c.until || !slices.Contains(r.voters, r.cfg.ID) {
		*c = campaign{}
		return
	}
	if r.now < c.next || r.awaitsVotes() {
		return
	}
	c.began = cmp.Or(c.began, r.now)
	c.next = r.now + max(campaignStep, r.reports.distance) + int64(r.cfg.Rand()%uint64(campaignStep))
	if err := r.rn.Campaign(); err != nil {
		r.cfg.Logger.Warningf("campaign: %v", err)
	}
}

// bestFollower is the voter whose log is longest, except one, and its last index; 0 on a node that
// does not lead.
func (r *Replica) bestFollower(except uint64) (best, match uint64) {
	if r.rn.BasicStatus().RaftState != raft.StateLeader {
		return 0, 0
	}
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		active := pr.RecentActive || r.heardWithin(id, r.quorumSilence())
		if id != r.cfg.ID && id != except && !pr.IsLearner && active && (best == 0 || pr.Match > match || pr.Match == match && id < best) {
			best, match = id, pr.Match
		}
	})
	return best, match
}
