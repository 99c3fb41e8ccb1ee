package sim_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// lateRequests outlast the window of message ids, and come from nodes that are cut off or stalled.
func lateRequests(o *sim.Options) {
	o.Nodes, o.Late, o.Upgrade, o.HarmMillis, o.Millis = 3, 1, sim.UpgradeAnyClock, 4000, 40_000
	o.KV, o.Watchers, o.Leases, o.Locks, o.Members = 0, 0, 0, 0, 0
	o.Faults = sim.Weights{PauseLong: 1, Partition: 1, HungDisk: 1, Kill: 1}
}

func TestLateRequests(t *testing.T) {
	var writes, expired, outdated int
	for seed := range uint64(3) {
		o := sim.Draw(seed, 0)
		lateRequests(&o)
		r, err := sim.Run(o)
		if err != nil {
			t.Fatal(err)
		}
		writes, expired, outdated = writes+r.Writes, expired+r.ExpiredFloors, outdated+r.OutdatedLogins
	}
	if writes < 300 || expired < 10 || outdated < 10 {
		t.Errorf("%d writes applied; %d were refused for their floor, and %d for their login", writes, expired, outdated)
	}
}
