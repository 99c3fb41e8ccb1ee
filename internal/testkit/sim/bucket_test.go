package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// Buckets are written, purged and replaced while nodes crash and get snapshots, and clocks jump.
func TestBucket(t *testing.T) {
	var all sim.Report
	for seed := range uint64(4) {
		o := sim.Draw(seed, 0)
		lateRequests(&o)
		o.Buckets, o.KeepEntries, o.Faults = 1, 10, sim.Weights{ClockJump: 1, Kill: 2, PowerCut: 2, Partition: 1}
		r, err := sim.Run(o)
		if err != nil {
			t.Fatalf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
		all.Add(r)
		if testing.Short() {
			return
		}
	}
	if all.Duplicates < 50 || all.BulkSteps < 10 || all.Snapshots == 0 {
		t.Errorf("the runs had %d duplicates, %d bulk steps and %d snapshots", all.Duplicates, all.BulkSteps, all.Snapshots)
	}
	if all.WaitingPurges == 0 {
		t.Error("no purge has waited for another")
	}
	if all.LeaderSteps == 0 {
		t.Error("no leader has continued a removal")
	}
}
