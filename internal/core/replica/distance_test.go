package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/bus/membus"
)

// failOver crashes the leader of nodes that are a round trip apart. It returns the number of
// elections and the virtual time until there is another leader.
func failOver(t *testing.T, size int, roundTrip int64) (elections uint64, took int64) {
	c := healthy(t, size)
	c.net.SetFaults(membus.Faults{DelayMin: roundTrip / 2, DelayMax: roundTrip / 2})
	c.run(1000 * ms)
	old := c.leader()
	term, began := old.role.Term, c.now
	old.crash()
	c.until("another leader", func() bool { return c.leader() != nil })
	return c.leader().role.Term - term, c.now - began
}

// A candidate must not abandon its election while the votes are on their way.
func TestOneElectionReplacesADistantLeader(t *testing.T) {
	for _, size := range []int{3, 5} {
		for _, roundTrip := range []int64{2 * ms, 30 * ms, 70 * ms} {
			elections, took := failOver(t, size, roundTrip)
			if elections != 1 || took > 4*roundTrip+100*ms {
				t.Errorf("%d nodes, %d ms apart: %d elections in %d virtual ms", size, roundTrip/ms, elections, took/ms)
			}
		}
	}
}

// Survivors that are far apart both become candidates, and split the vote. They must not split it again.
func TestSplitVoteIsNotRepeated(t *testing.T) {
	for _, roundTrip := range []int64{100 * ms, 150 * ms, 200 * ms} {
		elections, took := failOver(t, 3, roundTrip)
		if elections > 2 || took > 4*roundTrip+500*ms {
			t.Errorf("%d ms apart: %d elections in %d virtual ms", roundTrip/ms, elections, took/ms)
		}
	}
}

// Unequal delays undo the spacing of the campaigns, so the pre-votes of the survivors cross.
func TestUnequallySlowNodesNeedOneElection(t *testing.T) {
	for _, size := range []int{3, 5} {
		c := fit(t, size)
		c.stepTime = 10 * ms
		for round := range 6 {
			for _, id := range c.ids {
				c.nodes[id].syncDelay = c.rng.Int64N(2 * second)
				c.nodes[id].setRoundTrip(c.rng.Int64N(800 * ms))
			}
			c.load(20*second, 1)
			c.until("a leader", func() bool { return c.leader() != nil })
			old := c.leader()
			old.crash()
			c.until("another leader", func() bool { return c.leader() != nil })
			if elections := c.leader().role.Term - old.role.Term; elections != 1 {
				t.Errorf("%d nodes, round %d: %d elections", size, round, elections)
			}
			old.start()
		}
	}
}

// The rival has the longest log and keeps asking for pre-votes, but receives nothing.
func TestRivalThatCannotWinDoesNotPreventAnElection(t *testing.T) {
	c := fit(t, 3)
	for _, n := range c.nodes {
		n.setRoundTrip(200 * ms)
	}
	c.load(10*second, 1)
	rival := c.leader()
	rival.crash()
	c.until("another leader", func() bool {
		rival.askForPreVotes()
		return c.leader() != nil
	})
}

// Only a slow cluster waits for the election of a rival: a fast one would just fail over later.
func TestRivalDoesNotDelayAFastCluster(t *testing.T) {
	failOver := func(withRival bool) int64 {
		c := fit(t, 3)
		c.stepTime = ms
		for _, n := range c.nodes {
			n.syncDelay = 15 * ms
		}
		c.load(10*second, 1)
		rival, began := c.leader(), c.now
		rival.crash()
		c.until("another leader", func() bool {
			if withRival {
				rival.askForPreVotes()
			}
			return c.leader() != nil
		})
		return c.now - began
	}
	if with, without := failOver(true), failOver(false); with > without+5*ms {
		t.Errorf("%d virtual ms with a rival, and %d without", with/ms, without/ms)
	}
}

// askForPreVotes claims the longest log.
func (n *node) askForPreVotes() {
	for _, id := range n.c.ids {
		n.c.nodes[id].Receive(n.id, []*raftpb.Message{{
			Type: raftpb.MsgPreVote.Enum(), From: &n.id, To: &id,
			Term: new(n.role.Term + 1), LogTerm: &n.role.Term, Index: new(n.c.highest + 100),
		}})
	}
}
