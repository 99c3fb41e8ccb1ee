package replica_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/bus/membus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// A leader hands over as soon as it has applied a change of the members, which the other
// node has not applied yet: that one takes over when it has.
func TestHandOverAfterChange(t *testing.T) {
	c := healthy(t, 5)
	old := c.leader()
	next, gone := old.id%5+1, (old.id+1)%5+1
	kind := raftpb.ConfChangeRemoveNode
	change := &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &gone}}}
	if !old.replica.ProposeChange(replica.Proposal{Command: []byte("gone"), Tag: "gone", Deadline: c.now + 10_000*ms}, change) {
		t.Fatal("the leader refuses the change")
	}
	c.until("the change on the leader", func() bool { return c.acked["gone"] > 0 })
	if c.nodes[next].applied >= c.acked["gone"] {
		t.Fatal("the other node has applied it as well")
	}
	if !old.replica.HandOverTo(next) {
		t.Fatal("the leader does not hand over")
	}
	c.until("the other node to lead", func() bool { return c.nodes[next].role.Serving })
}

// Raft clears RecentActive at every election timeout, and sets it again a round trip later.
func TestHandOverAtAnyMoment(t *testing.T) {
	for wait := int64(1000); wait < 2000; wait += 25 {
		c := healthy(t, 3)
		c.net.SetFaults(membus.Faults{DelayMin: 20 * ms, DelayMax: 21 * ms})
		c.run(wait * ms)
		if !c.leader().replica.HandOver(0) {
			t.Errorf("after %d ms, the leader finds no follower to take over", wait)
		}
	}
}

// The follower needs longer than an election timeout to catch up and to ask for votes.
func TestHandOverInASlowCluster(t *testing.T) {
	for _, slow := range []struct{ roundTrip, sync int64 }{{800 * ms, 0}, {0, 2 * second}, {600 * ms, second}} {
		c := fit(t, 3)
		for _, n := range c.nodes {
			n.syncDelay = slow.sync
			n.setRoundTrip(slow.roundTrip)
		}
		c.load(15*second, 1)
		for i := range int64(6) {
			old := c.leader()
			next, term := c.nodes[old.id%3+1], old.role.Term
			old.replica.HandOverTo(next.id)
			if c.load(20*second+i*300*ms, 1); !next.role.Serving || next.role.Term != term+1 {
				t.Errorf("%+v: after a transfer in term %d, the chosen node is %+v", slow, term, next.role)
			}
		}
	}
}

func TestHandOverToAHungNodeEnds(t *testing.T) {
	for _, tc := range []struct{ sync, within int64 }{{0, 1100 * ms}, {2 * second, 6 * second}} {
		c := fit(t, 3)
		for _, n := range c.nodes {
			n.syncDelay = tc.sync
		}
		old := c.leader()
		next := c.nodes[old.id%3+1]
		next.hung = true
		c.load(15*second, 1)
		if !old.replica.HandOverTo(next.id) {
			t.Fatal("the leader does not hand over")
		}
		if c.run(tc.within); !old.role.Serving {
			t.Errorf("%+v: the leader does not serve again", tc)
		}
	}
}
