package replica_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// withFullFollowers returns a cluster of five with two followers that are down, need a snapshot, and have
// no space for it.
func withFullFollowers(t *testing.T) (c *cluster, first, second *node) {
	c = healthy(t, 5)
	var followers []*node
	for _, id := range c.ids {
		if n := c.nodes[id]; n != c.leader() && len(followers) < 2 {
			n.crash()
			n.full, followers = true, append(followers, n)
		}
	}
	c.leader().retain = replica.Retention{}
	c.writeAndTruncate(5000)
	c.stepTime = 10 * ms
	return c, followers[0], followers[1]
}

// failTransfer lets the next snapshot fail after a duration, and returns how long it has waited for it.
func (c *cluster) failTransfer(duration int64) (waited int64) {
	c.t.Helper()
	leader, start := c.leader(), c.now
	for leader.sending == nil {
		c.run(c.stepTime)
		if c.now > start+3_600_000*ms {
			c.t.Fatal("no snapshot is sent")
		}
	}
	waited, leader.arrives = c.now-start, c.now+duration
	c.run(duration)
	return waited
}

// The delays are in virtual time. A retry also waits for the next heartbeat.
func TestFailedSnapshotsBackOff(t *testing.T) {
	c, follower, _ := withFullFollowers(t)
	follower.start()
	c.failTransfer(100 * ms)
	expect := func(seconds, nextTransfer int64) {
		t.Helper()
		if waited := c.failTransfer(nextTransfer); waited/(1000*ms) != seconds {
			t.Fatalf("it is retried after %d ms, want %d s", waited/ms, seconds)
		}
	}
	for failures := range int64(13) {
		expect(min(failures, 10), 100*ms)
	}
	expect(10, 5000*ms)
	expect(50, 40_000*ms)
	expect(300, 100*ms)
	follower.full = false
	c.until("the follower has caught up", func() bool { return follower.applied >= c.highest })

	follower.crash()
	follower.full = true
	c.writeAndTruncate(500)
	follower.start()
	c.failTransfer(100 * ms)
	expect(0, 100*ms)
}

func TestSnapshotBackoffIsPerFollowerAndEndsWithItsRestart(t *testing.T) {
	c, first, second := withFullFollowers(t)
	first.start()
	for range 4 {
		c.failTransfer(40_000 * ms)
	}
	second.full = false
	second.start()
	c.until("the other follower has caught up", func() bool { return second.applied >= c.highest })
	first.crash()
	c.run(1000 * ms)
	first.full = false
	first.start()
	c.until("the restarted follower has caught up", func() bool { return first.applied >= c.highest })
}
