package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// Rules and quotas change while nodes crash, fall behind and get snapshots, and clocks jump. The judge
// compares digests, and each node's versions and the usage of quotas with the events.
func TestRetention(t *testing.T) {
	var all sim.Report
	for seed := range uint64(6) {
		o := sim.Draw(seed, 20_000)
		o.Nodes, o.Upgrade, o.Retention, o.KeepRevisions, o.KeepEntries = 3, sim.UpgradeOneClock, 1, 20, 10
		o.KV, o.Watchers, o.Leases, o.Locks, o.Members, o.Quotas, o.ThinkMillis = 1, 0, 1, 1, 0, 1, 200
		o.HarmMillis, o.Faults = 2000, sim.Weights{ClockJump: 1, Kill: 2, PowerCut: 2, PowerCutAll: 1, Partition: 1}
		r, err := sim.Run(o)
		if err != nil {
			t.Fatalf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
		all.Add(r)
	}
	if all.Retained < 20 || all.Snapshots == 0 || all.OverQuota < 10 {
		t.Errorf("the runs checked %d compacted versions, with %d snapshots and %d writes past a quota", all.Retained, all.Snapshots, all.OverQuota)
	}
}

// Purges are applied before and after the upgrade to version 11, and a clock that jumps ends their delay.
func TestPurgesOfBothVersionsInOneLog(t *testing.T) {
	for seed := range uint64(20) {
		o := sim.Draw(400+seed, 20_000)
		o.Nodes, o.Upgrade, o.Retention, o.Late, o.Buckets, o.KeepRevisions = 3, sim.UpgradeAnyClock, 1, 1, 1, 2000
		o.KV, o.Watchers, o.Leases, o.Locks, o.Members = 0, 0, 0, 0, 0
		o.HarmMillis, o.Faults = 1000, sim.Weights{ClockJump: 4, Kill: 1, PowerCut: 1}
		r, err := sim.Run(o)
		if err != nil {
			t.Fatalf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
		if r.Hidden > 0 {
			return
		}
	}
	t.Error("no run has hidden a purged value")
}
