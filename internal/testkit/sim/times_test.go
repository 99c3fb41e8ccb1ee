package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// Clocks jump while leaders change. The judge compares digests, and checks times and leases.
func TestClockJumps(t *testing.T) {
	for seed := range uint64(6) {
		o := sim.Draw(seed, 15_000)
		o.Nodes, o.Upgrade = []int64{3, 3, 3, 5, 3, 1}[seed], sim.UpgradeOneClock
		if seed == 4 {
			o.Upgrade = sim.UpgradeAnyClock
		}
		o.KV, o.Watchers, o.Leases, o.Locks, o.Members, o.ThinkMillis = 1, 0, 1, 1, 0, 500
		o.HarmMillis, o.Faults = 1000, sim.Weights{ClockJump: 4, Kill: 1, KillAll: 1, Pause: 1}
		if _, err := sim.Run(o); err != nil {
			t.Errorf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
	}
}
