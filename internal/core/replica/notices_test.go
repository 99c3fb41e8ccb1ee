package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Followers apply what a lone writer wrote soon after the leader did: whoever
// watches there waits for it. Without load, the notice does not wait for an append.
func TestLoneWriteIsNoticed(t *testing.T) {
	c := healthy(t, 3)
	c.run(100 * ms)
	acks := c.acks
	c.leader().propose("alone")
	c.until("the write", func() bool { return c.acked["alone"] > 0 })
	c.run(ms)
	for _, id := range c.ids {
		if n := c.nodes[id]; n.applied < c.acked["alone"] {
			t.Errorf("node %d has applied %d of %d", id, n.applied, c.acked["alone"])
		}
	}
	if c.run(20 * ms); c.acks != acks+2 {
		t.Errorf("%d acknowledgements of one entry by two followers", c.acks-acks)
	}
}

// At a rate that does not saturate the cluster, followers apply a write as soon as the notice can reach them. The
// exceptions are the few writes during which the pacer tests for a closed loop.
func TestFollowersLearnOfCommitsAtOnceAtModerateRates(t *testing.T) {
	const writes = 300
	l := newLoad(t, ms/5, "put")
	follower, late := l.nodes[l.to.id%3+1], 0
	for write := range writes {
		next := l.now + 2*ms // 500 writes per second
		l.request()
		for len(l.took) <= write {
			l.advance()
		}
		l.run(ms / 2)
		if follower.applied < l.to.applied {
			late++
		}
		l.run(next - l.now)
	}
	if late > writes/10 {
		t.Errorf("the follower applied %d of %d writes more than 0.5 ms late, want at most a tenth", late, writes)
	}
}

// If the acknowledgements of all appends in flight are lost, the leader sends only empty appends, with
// a commit index beyond the follower's log. The follower must answer those, or it never catches up.
func TestEmptyAppendOfABlockedLeaderIsAcknowledged(t *testing.T) {
	c := healthy(t, 3)
	leader := c.leader()
	leader.propose("last")
	c.until("the write", func() bool { return c.acked["last"] > 0 })
	c.run(100 * ms)
	follower := c.nodes[c.ids[0]]
	if follower == leader {
		follower = c.nodes[c.ids[1]]
	}
	acks := c.acks
	follower.Receive(leader.id, []*raftpb.Message{{
		Type: raftpb.MsgApp.Enum(), From: &leader.id, To: &follower.id, Term: &leader.role.Term,
		LogTerm: &leader.role.Term, Index: new(follower.applied), Commit: new(follower.applied + 10),
	}})
	c.run(20 * ms)
	if c.acks != acks+1 {
		t.Errorf("the follower sent %d acknowledgements, want 1", c.acks-acks)
	}
}
