package replica_test

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// withStalledFollower returns a cluster with a follower that answers heartbeats and stores
// nothing, and the last index that this follower has.
func withStalledFollower(t *testing.T) (c *cluster, follower *node, has uint64) {
	c = healthy(t, 3)
	c.run(1000 * ms)
	for _, id := range c.ids {
		if c.nodes[id] != c.leader() {
			follower = c.nodes[id]
		}
	}
	follower.hung = true
	return c, follower, follower.applied
}

// writeAndTruncate writes for a time, and has the leader truncate its log at every opportunity.
// It returns the index up to which the log is gone.
func (c *cluster) writeAndTruncate(millis int) uint64 {
	leader := c.leader()
	for i := range millis {
		if i%20 == 0 {
			leader.propose(fmt.Sprint("write ", c.now))
		}
		c.run(ms)
		leader.checkpoint()
	}
	first, err := leader.store.Log().FirstIndex()
	must.OK(c.t, err)
	return first - 1
}

// Raft clears RecentActive at every election timeout. A truncation at that moment must not take
// the log from a follower that is catching up, or it needs one snapshot after another.
func TestLogIsKeptForFollowerThatAnswers(t *testing.T) {
	c, follower, has := withStalledFollower(t)
	c.leader().retain = replica.Retention{LagBytes: 1 << 20}
	if gone := c.writeAndTruncate(10_000); gone > has {
		t.Fatalf("the log is truncated up to %d, and the follower has %d", gone, has)
	}
	follower.crash()
	if gone := c.writeAndTruncate(10_000); gone <= has {
		t.Errorf("the log is truncated up to %d only, for a follower that is down", gone)
	}
}

// A follower whose disk hangs must not fill the leader's disk.
func TestLogKeptForFollowerIsBounded(t *testing.T) {
	const limit = 4 << 10
	c, follower, _ := withStalledFollower(t)
	leader := c.leader()
	leader.retain = replica.Retention{LagBytes: limit}
	for range 20 {
		c.writeAndTruncate(500)
		if bytes := leader.store.Log().Bytes(); bytes > 2*limit {
			t.Fatalf("the log has %d bytes, with a limit of %d", bytes, limit)
		}
	}
	follower.hung = false
	c.until("the follower has caught up", func() bool { return follower.applied >= c.highest })
}

// A snapshot that takes long is installed although the leader has changed meanwhile, and the new leader
// has kept the log after it.
func TestSnapshotOutlastsItsLeader(t *testing.T) {
	c, follower, _ := withStalledFollower(t)
	follower.crash()
	write := func(millis int) {
		for i := range millis {
			if leader := c.leader(); leader != nil && i%20 == 0 {
				leader.propose(fmt.Sprint("write ", c.now))
			}
			c.run(ms)
			for _, n := range c.nodes {
				n.retain = (replica.Retention{Entries: 30, EntryBytes: 1 << 20})
				if n.replica != nil && i%100 == 15 {
					n.checkpoint()
				}
			}
		}
	}
	write(6000)
	sender := c.leader()
	follower.start()
	c.until("a snapshot is sent", func() bool { return sender.sending != nil })
	sender.arrives = c.now + 15_000*ms
	follower.replica.ReceivingSnapshot(sender.sending.GetSnapshot().GetMetadata().GetIndex())
	write(5000)
	sender.replica.HandOver(0)
	write(5000)
	if c.leader() == sender {
		t.Fatal("the leader has not changed")
	}
	write(5001)
	follower.replica.ReceivingSnapshot(0)
	c.until("the follower has caught up", func() bool { return follower.applied >= c.highest })
	// The new leader tries once before it hears of the transfer.
	if c.snapshots != 1 || c.offers > 2 {
		t.Errorf("%d snapshots were offered, and %d installed", c.offers, c.snapshots)
	}
	held := follower.applied
	write(8000)
	for _, n := range c.nodes {
		if first, err := n.store.Log().FirstIndex(); err != nil || first <= held {
			t.Errorf("node %d still has the log from %d: %v", n.id, first, err)
		}
	}
}

// Appends wait while the files of a log are removed, so a long one goes in steps.
func TestLogIsTruncatedInSteps(t *testing.T) {
	c := healthy(t, 3)
	leader := c.leader()
	c.writeAndTruncate(4000)
	before := leader.store.Log().Bytes()
	leader.retain = replica.Retention{StepBytes: before / 4}
	c.run(100 * ms)
	leader.checkpoint()
	if left := leader.store.Log().Bytes(); left < before*6/10 || left > before*9/10 {
		t.Errorf("%d of %d bytes are left after one step of a quarter", left, before)
	}
}

// A new leader does not know how much of the log an absent node has. Even the last leader may lack
// entries, because it sends them before it stores them.
func TestNewLeaderKeepsLogForAbsentNode(t *testing.T) {
	for limit, snapshots := range map[uint64]int{1 << 20: 0, 4 << 10: 1} {
		c := healthy(t, 3)
		c.run(1000 * ms)
		old := c.leader()
		old.hung = true
		old.propose("only the followers store this")
		c.run(20 * ms)
		old.crash()
		c.until("another node leads", func() bool { return c.leader() != nil })
		c.leader().retain = replica.Retention{Bytes: limit}
		c.writeAndTruncate(10_000)
		old.hung = false
		old.start()
		c.until("the old leader has caught up", func() bool { return old.applied >= c.highest })
		if c.snapshots != snapshots {
			t.Errorf("with a limit of %d bytes, %d snapshots were installed, want %d", limit, c.snapshots, snapshots)
		}
	}
}
