package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// A preferred node that keeps crashing gets the leadership again, but ever more rarely. The run's
// own checks show that the cluster stays correct and live meanwhile.
func TestPreferredNodeKeepsCrashing(t *testing.T) {
	o := sim.Draw(7, 60_000)
	o.Nodes, o.Faults, o.Members, o.Priority = 3, sim.Weights{}, 0, sim.PriorityCrashing
	o.KV, o.ThinkMillis, o.Watchers, o.Leases, o.Locks = 1, 1000, 1, 0, 1
	r, err := sim.Run(o)
	if err != nil {
		t.Fatalf("%v\n%s", err, strings.Join(o.Flags(), " "))
	}
	if r.PreferredCrashes < 4 || r.PreferredCrashes > 14 {
		t.Errorf("the preferred node has led and crashed %d times, want 4 to 14", r.PreferredCrashes)
	}
}
