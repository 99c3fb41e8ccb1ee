package sim_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/sim"
)

func TestAdditionsOfBothVersionsInOneLog(t *testing.T) {
	for seed := range uint64(20) {
		o := sim.Draw(300+seed, 30_000)
		o.Nodes, o.KV, o.Upgrade, o.Late, o.Members = 3, 2, sim.UpgradeAnyClock, 0, 0
		o.Watchers, o.Leases, o.Locks, o.HarmMillis = 0, 0, 0, 4000
		if r := must.In(t).Get(sim.Run(o)); r.RestartedTTLs > 0 && r.KeptDeadlines > 0 {
			return
		}
	}
	t.Error("no run has added to a key with a time to live under both rules")
}
