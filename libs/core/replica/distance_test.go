package replica_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/core/bus/membus"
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
