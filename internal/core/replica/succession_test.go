package replica_test

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// fit returns a cluster whose nodes all offer to lead and have measured each other.
func fit(t *testing.T, size int) *cluster {
	t.Helper()
	c := healthy(t, size)
	c.stepTime = 5 * ms
	for _, n := range c.nodes {
		n.replica.SetFitness(size)
	}
	c.load(5*second, 1)
	return c
}

// load lets time pass, with a number of writes every 100 ms.
func (c *cluster) load(d int64, writes int) {
	for end := c.now + d; c.now < end; c.run(100 * ms) {
		for i := 0; i < writes && c.leader() != nil; i++ {
			c.leader().propose(fmt.Sprint(c.now, i))
		}
	}
}

// setRoundTrip sets the round trip between a node and all others.
func (n *node) setRoundTrip(d int64) {
	for _, id := range n.c.ids {
		n.c.net.SetDelay(clusterID, n.id, id, d/2)
		n.c.net.SetDelay(clusterID, id, n.id, d/2)
	}
}

var slowFaults = []struct {
	name   string
	reason replica.MoveReason
	inject func(*node)
}{
	{"syncs of 60 ms", replica.MoveDisk, func(n *node) { n.syncDelay = 60 * ms }},
	{"syncs of 700 ms", replica.MoveDisk, func(n *node) { n.syncDelay = 700 * ms }},
	{"syncs of 2 s", replica.MoveDisk, func(n *node) { n.syncDelay = 2 * second }},
	{"a hung disk", replica.MoveDisk, func(n *node) { n.hung = true }},
	{"round trips of 60 ms", replica.MoveRoundTrip, func(n *node) { n.setRoundTrip(60 * ms) }},
	{"round trips of 700 ms", replica.MoveRoundTrip, func(n *node) { n.setRoundTrip(700 * ms) }},
	{"a throttled CPU", replica.MoveRoundTrip, func(n *node) { n.throttled = true }},
	{"no routes", replica.MoveConnectivity, func(n *node) { n.replica.SetFitness(1) }},
}

func TestSlowLeaderHandsOverOnce(t *testing.T) {
	for _, fault := range slowFaults {
		for _, size := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s, %d nodes", fault.name, size), func(t *testing.T) {
				c := fit(t, size)
				old := c.leader()
				old.replica.Pin() // an operator's choice does not cover what happens later
				fault.inject(old)
				c.load(13*second, 1)
				if c.leader() == old || c.leader() == nil {
					t.Fatalf("no other node leads after 13 s; transfers: %v", c.moves)
				}
				c.load(30*second, 1)
				if len(c.moves) != 1 || c.moves[0].Reason != fault.reason || c.moves[0].To != c.leader().id {
					t.Errorf("transfers: %v, want one to node %d for %s", c.moves, c.leader().id, fault.reason)
				}
			})
		}
	}
}

func TestLeaderStaysUnlessItIsTheSlowOne(t *testing.T) {
	for _, fault := range slowFaults {
		for _, who := range []string{"all nodes", "a follower"} {
			t.Run(fault.name+" on "+who, func(t *testing.T) {
				c := fit(t, 3)
				leader, term := c.leader(), c.leader().role.Term
				for _, id := range c.ids {
					if who == "all nodes" || id == leader.id%3+1 {
						fault.inject(c.nodes[id])
					}
				}
				c.load(60*second, 1)
				if len(c.moves) > 0 || !leader.role.Leading || leader.role.Term != term {
					t.Errorf("the leader of term %d is now %+v; transfers: %v", term, leader.role, c.moves)
				}
			})
		}
	}
}

// The next leader would have the same queues.
func TestLoadExcusesVaryingDelay(t *testing.T) {
	for _, tc := range []struct {
		writes int
		jitter int64
		moves  int
	}{{1, 40 * ms, 1}, {200, 40 * ms, 0}, {200, 1, 1}} {
		c := fit(t, 3)
		leader := c.leader()
		for range 200 {
			leader.setRoundTrip(70*ms - c.rng.Int64N(tc.jitter))
			c.load(100*ms, tc.writes)
		}
		if len(c.moves) != tc.moves {
			t.Errorf("%+v: transfers %v", tc, c.moves)
		}
	}
}

func TestHealthComesBeforePriority(t *testing.T) {
	c := fit(t, 3)
	preferred := c.nodes[c.leader().id%3+1]
	preferred.priority = 5
	restartFit(preferred)
	for i, step := range []struct {
		roundTrip, sync int64
		leads           bool
	}{{90 * ms, 0, true}, {400 * ms, 0, false}, {90 * ms, 0, true}, {0, 100 * ms, false}, {0, 0, true}} {
		preferred.setRoundTrip(step.roundTrip)
		preferred.syncDelay = step.sync
		c.load(30*second, 1)
		if preferred.role.Leading != step.leads || len(c.moves) != i+1 {
			t.Fatalf("%+v: the preferred node is %+v; transfers: %v", step, preferred.role, c.moves)
		}
	}
}

// Here whichever node leads is slow, so no transfer helps.
func TestUselessTransfersBecomeRare(t *testing.T) {
	c := fit(t, 3)
	c.stepTime = 20 * ms
	for range 3 {
		c.moves = nil
		for end := c.now + priorityPause; c.now < end; c.load(second, 1) {
			for _, n := range c.nodes {
				if n.syncDelay = 0; n.role.Leading {
					n.syncDelay = 200 * ms
				}
			}
		}
	}
	if len(c.moves) > 3 {
		t.Errorf("%d transfers within the longest hold-down, want at most one per node", len(c.moves))
	}
}

func TestSlowClusterElectsALeader(t *testing.T) {
	for _, size := range []int{3, 5} {
		c := fit(t, size)
		for _, n := range c.nodes {
			n.syncDelay = 2 * second
			n.setRoundTrip(800 * ms)
		}
		for range 8 {
			c.load(15*second, 1)
			old, began := c.leader(), c.now
			old.crash()
			c.until("a leader", func() bool { return c.leader() != nil })
			if took := c.now - began; took > 15*second {
				t.Errorf("%d nodes had no leader for %d ms", size, took/ms)
			}
			old.start()
		}
	}
}

func TestOperatorMayChooseADistantLeader(t *testing.T) {
	c := fit(t, 3)
	distant := c.nodes[c.leader().id%3+1]
	distant.setRoundTrip(300 * ms)
	c.load(10*second, 1)
	c.leader().replica.HandOverTo(distant.id)
	if c.load(30*second, 1); !distant.role.Leading {
		t.Errorf("the chosen node does not lead; transfers: %v", c.moves)
	}
}

func TestStalledLeaderPrefersAFitFollower(t *testing.T) {
	for offset := range uint64(2) {
		c := fit(t, 3)
		old := c.leader()
		unfit := c.nodes[(old.id+offset)%3+1]
		unfit.replica.SetFitness(0)
		old.hung = true
		c.load(5*second, 1)
		if len(c.moves) != 1 || c.moves[0].To == unfit.id {
			t.Errorf("node %d is not fit to lead; transfers: %v", unfit.id, c.moves)
		}
	}
}
