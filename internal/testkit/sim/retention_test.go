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
