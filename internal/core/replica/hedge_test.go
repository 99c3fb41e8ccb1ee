package replica_test

import "testing"

// readAtLeader returns how much simulated time a read takes.
func (c *cluster) readAtLeader() int64 {
	c.t.Helper()
	before, began, l := c.reads, c.now, c.leader()
	l.read()
	l.step()
	c.until("the read", func() bool { return c.reads > before })
	return c.now - began
}

// Of three nodes, the leader asks one follower for most rounds. Of five it asks all.
func TestLeaderAsksOneFollower(t *testing.T) {
	const reads = 200
	for size, want := range map[int][2]int{3: {reads, reads * 5 / 4}, 5: {4 * reads, 5 * reads}} {
		c := healthy(t, size)
		for range reads {
			c.readAtLeader()
		}
		if c.beats < want[0] || c.beats > want[1] {
			t.Errorf("%d nodes: %d heartbeats for %d reads, want %d to %d", size, c.beats, reads, want[0], want[1])
		}
	}
}

// Whichever follower hangs, and whenever, a read waits only for the hedge, not for a tick or a heartbeat.
func TestReadsDoNotWaitForAHungFollower(t *testing.T) {
	c := healthy(t, 3)
	c.lazy = true
	hedged := 0
	for i := range uint64(100) {
		usual := max(c.readAtLeader(), c.readAtLeader())
		follower := c.nodes[(c.leader().id+i%2)%3+1]
		follower.asleep = true
		took := c.readAtLeader()
		follower.asleep = false
		if took > usual+7*ms {
			t.Fatalf("a read took %d ms instead of %d", took/ms, usual/ms)
		} else if took > usual+2*ms {
			hedged++
		}
	}
	if hedged == 0 {
		t.Error("no read needed the hedge: the test shows nothing")
	}
}
