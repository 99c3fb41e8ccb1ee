package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A replaced node gives no vote and does not stand for election until it is
// vouched for, unless the log in question has what it may have confirmed. It gives none in
// the terms that it may have voted in.
func TestReplacedNodeGivesNoVote(t *testing.T) {
	c := newCluster(t, 42, 3)
	n := c.nodes[1]
	n.replaced, n.minTerm = true, 5
	n.start()
	vote := func(from, term, logTerm uint64) bool {
		index, to := uint64(10), n.id
		n.replica.Receive(from, []*raftpb.Message{{Type: raftpb.MsgVote.Enum(), From: &from, To: &to, Term: &term, Index: &index, LogTerm: &logTerm}})
		for _, m := range n.effects().Remote {
			if m.GetType() == raftpb.MsgVoteResp && !m.GetReject() {
				return true
			}
		}
		return false
	}
	if vote(2, 7, 4) {
		t.Error("it voted for a log from before it was replaced")
	}
	for range 100 {
		c.now += 100 * ms
		n.replica.Advance(c.now)
		if e := n.effects(); len(e.Remote) > 0 {
			t.Fatalf("it stands for election: %v", e.Remote)
		}
	}
	if vote(2, 5, 5) {
		t.Error("it voted in a term in which it may have voted before")
	}
	if !vote(2, 7, 5) {
		t.Error("it did not vote for a log from after it was replaced")
	}
	n.replica.Vouch()
	if vote(2, 1, 1) {
		t.Error("it voted in a term of before")
	}
	if !vote(2, 8, 1) {
		t.Error("it does not vote any more")
	}
}

// Two nodes, of which one was replaced a moment ago, elect a leader: the one with the
// longer log, whichever that is.
func TestReplacedNodeHelpsToElect(t *testing.T) {
	for _, longer := range []uint64{1, 2} {
		c := healthy(t, 3)
		c.run(100 * ms)
		for _, id := range c.ids {
			c.nodes[id].crash()
		}
		log := c.nodes[longer].store.Log()
		hard, _, err := log.InitialState()
		must.OK(t, err)
		last, err := log.LastIndex()
		must.OK(t, err)
		index, term := last+1, uint64(9)
		hard.Term = &term
		must.OK(t, log.Append(store.Batch{Hard: hard, Entries: []*raftpb.Entry{{Index: &index, Term: &term}}}))
		c.nodes[2].replaced, c.nodes[2].minTerm = true, 9
		c.nodes[1].start()
		c.nodes[2].start()
		c.until("a leader", func() bool { return c.leader() != nil })
		if got := c.leader().id; got != longer {
			t.Errorf("node %d leads, %d has the longer log", got, longer)
		}
	}
}

// A leader that votes alone begins another term where it is to forget a learner's log.
func TestAloneLeaderFollowsItself(t *testing.T) {
	c := healthy(t, 1)
	l := c.leader()
	was := l.role.Term
	if !l.replica.HandOver(2) {
		t.Error("it does not hand over")
	}
	c.until("another term", func() bool { return l.role.Serving && l.role.Term > was })
	l.propose("more")
	c.until("a write", func() bool { return c.acked["more"] > 0 })
}
