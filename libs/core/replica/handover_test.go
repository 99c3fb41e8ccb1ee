package replica_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/core/bus/membus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/libs/core/replica"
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
