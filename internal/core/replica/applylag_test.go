package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

func TestLeaderKnowsWhatALearnerHasApplied(t *testing.T) {
	c, one := newCluster(t, 1, 2), uint64(1)
	for _, id := range c.ids {
		n := c.nodes[id]
		n.crash()
		n.store = memstore.New(&raftpb.SnapshotMetadata{ConfState: &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}, Index: &one, Term: &one})
		n.start()
	}
	leader, learner := c.nodes[1], c.nodes[2]
	c.until("the first entry", func() bool { return learner.applied == 2 })
	if f := leader.replica.Followers()[0]; f.Applied == 0 {
		t.Error("before its first heartbeat, a new leader takes the learner for an earlier release")
	}
	learner.applyLater = func(*replica.ApplyTask) {}
	leader.propose("a")
	c.run(1000 * ms)
	if f := leader.replica.Followers()[0]; f.Has != 3 || f.Applied != 2 {
		t.Errorf("%+v, want the log up to 3 and the state up to 2", f)
	}
}
