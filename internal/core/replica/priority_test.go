package replica_test

import (
	"testing"
)

const (
	second = 1000 * ms
	// priorityWait and priorityPause are what the tests' nodes use for the shipped 10 s and 10 minutes.
	priorityWait  = 2 * second
	priorityPause = 60 * priorityWait
)

// prefer restarts a follower of a new cluster with a priority, and returns it with the leader.
func prefer(t *testing.T) (c *cluster, leader, preferred *node) {
	t.Helper()
	c = healthy(t, 3)
	c.stepTime = 10 * ms
	leader = c.leader()
	preferred = c.nodes[leader.id%3+1]
	preferred.priority = 5
	restartFit(preferred)
	return c, leader, preferred
}

func restartFit(n *node) {
	n.crash()
	n.start()
	n.replica.SetFitness(len(n.c.nodes))
}

// leadsAfter returns how long it takes until a node leads, or -1 if it does not within the limit.
func leadsAfter(n *node, limit int64) int64 {
	for began := n.c.now; n.c.now < began+limit; n.c.run(n.c.stepTime) {
		if n.role.Serving {
			return n.c.now - began
		}
	}
	return -1
}

func TestPreferredNodeLeadsAfterItsWait(t *testing.T) {
	c, leader, preferred := prefer(t)
	leader.replica.SetFanOutRoute(true)
	preferred.replica.SetFanOutRoute(true)
	if took := leadsAfter(preferred, 2*priorityWait); took < priorityWait {
		t.Fatalf("the preferred node leads after %d ms, want a little more than %d", took/ms, priorityWait/ms)
	}
	other := c.nodes[preferred.id%3+1]
	other.priority = preferred.priority
	restartFit(other)
	if leadsAfter(other, 3*priorityWait) >= 0 {
		t.Error("a node with the same priority has taken over")
	}
}

func TestUnfitNodeIsNotPreferred(t *testing.T) {
	for name, harm := range map[string]func(c *cluster, n *node){
		"it is not fit":        func(_ *cluster, n *node) { n.replica.SetFitness(0) },
		"it reaches too few":   func(_ *cluster, n *node) { n.replica.SetFitness(2) },
		"it lacks a fan-out":   func(c *cluster, _ *node) { c.leader().replica.SetFanOutRoute(true) },
		"it keeps restarting":  func(_ *cluster, n *node) { restartFit(n) },
		"its disk has stalled": func(c *cluster, n *node) { n.hung = true; c.leader().propose("more") },
		"it keeps pausing": func(c *cluster, n *node) {
			n.asleep = true
			c.run(1500 * ms)
			n.asleep = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, preferred := prefer(t)
			term := leader.role.Term
			for range 10 {
				harm(c, preferred)
				for range 100 {
					c.run(c.stepTime)
					if !leader.role.Serving || leader.role.Term != term {
						t.Fatal("the leader has tried to hand over")
					}
				}
			}
		})
	}
}

func TestOperatorsChoiceHolds(t *testing.T) {
	c, old, preferred := prefer(t)
	leadsAfter(preferred, 2*priorityWait)
	if !preferred.replica.HandOverTo(old.id) {
		t.Fatal("the preferred node does not hand over")
	}
	c.until("the chosen node to lead", func() bool { return old.role.Serving })
	if took := leadsAfter(preferred, priorityPause+priorityWait); took < priorityPause-second {
		t.Fatalf("the preferred node is back after %d s, want %d", took/second, priorityPause/second)
	}
	// A transfer that no operator has asked for is undone soon.
	preferred.replica.HandOver(0)
	c.until("another node to lead", func() bool { return !preferred.role.Leading })
	if leadsAfter(preferred, 3*priorityWait) < 0 {
		t.Error("the preferred node is not back")
	}
}

func TestPinnedLeaderStays(t *testing.T) {
	_, leader, preferred := prefer(t)
	leader.replica.Pin()
	if leadsAfter(preferred, 5*priorityWait) >= 0 {
		t.Error("the pinned leader has handed over")
	}
}

// Each of the two other nodes doubles its own pause, so there are about 2*log2(60) early transfers.
func TestCrashingPreferredNodeIsTriedRarely(t *testing.T) {
	c, _, preferred := prefer(t)
	crashes := 0
	for end := c.now + 2*priorityPause; leadsAfter(preferred, end-c.now) >= 0; crashes++ {
		restartFit(preferred)
	}
	if crashes < 5 || crashes > 14 {
		t.Errorf("the node has led and crashed %d times, want 5 to 14", crashes)
	}
}
