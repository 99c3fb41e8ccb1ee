package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// staysSlow is a run with the default timeouts and without other faults.
func staysSlow(o *sim.Options) {
	o.Millis, o.Nodes, o.Faults, o.Watchers, o.Members = 4000, max(o.Nodes, 3), sim.Weights{}, 1, 0
	o.ElectionTicks, o.QuorumSilenceMillis, o.DiskSilenceMillis = 0, 0, 0
	o.Slow, o.SlowRoundTripMillis, o.SlowSyncMillis = sim.SlowAll, 800, 2000
}

func TestSlowClusterServes(t *testing.T) {
	seed := uint64(0)
	for _, who := range []int64{sim.SlowLeader, sim.SlowAny, sim.SlowAll} {
		for _, millis := range [][2]int64{{260, 0}, {800, 0}, {0, 1100}, {0, 2000}, {800, 2000}} {
			seed++
			o := sim.Draw(seed, 0)
			staysSlow(&o)
			o.Slow, o.SlowRoundTripMillis, o.SlowSyncMillis = who, millis[0], millis[1]
			if r, err := sim.Run(o); err != nil || r.SlowRounds == 0 {
				t.Errorf("after %d rounds: %v\n%s", r.SlowRounds, err, strings.Join(o.Flags(), " "))
			}
		}
	}
}
