package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// Once anybody knows that one of two members was removed, the other can do without it,
// also if its power fails at that moment.
func TestRemovedMemberIsNotMissed(t *testing.T) {
	c := healthy(t, 2)
	l := c.leader()
	gone := c.nodes[3-l.id]
	kind := raftpb.ConfChangeRemoveNode
	before := l.applied
	p := replica.Proposal{Command: []byte("removal"), Deadline: c.now + 3000*ms, Tag: "removal"}
	if !l.replica.ProposeChange(p, &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &gone.id}}}) {
		t.Fatal("the change was not proposed")
	}
	c.until("the removal", func() bool { return l.applied > before || gone.applied > before })
	gone.crash()
	l.crash()
	l.start()
	c.until("a leader", func() bool { return c.leader() == l })
}
