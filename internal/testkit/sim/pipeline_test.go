package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/sim"
	"github.com/kvorum/kvorum/tests/testseed"
)

// pipelined leaves only the clients that pipeline their writes, and the handovers that come with them.
func pipelined(o *sim.Options) {
	o.Nodes, o.Pipelines, o.KV, o.Watchers, o.Leases, o.Locks, o.Members, o.Late, o.Slow = 3, 1, 0, 0, 0, 0, 0, 0, 0
}

func TestHandoverFailsNoWrite(t *testing.T) {
	for seed := range testseed.Runs(3, 12) {
		o := sim.Options{Seed: seed, Millis: 15_000, HarmMillis: 1000, NetMinMicros: 100, NetMaxMicros: 3000, LogMinMicros: 500, LogMaxMicros: 4000,
			ApplyMaxMicros: 2000, CheckpointMillis: 2000, KeepEntries: 10_000, KeepBytes: 64 << 20}
		pipelined(&o)
		r, err := sim.Run(o)
		must.OK(t, err)
		if r.Handovers == 0 || r.PipelinedFailed > 0 {
			t.Errorf("seed %d: %d of %d writes failed in %d handovers", seed, r.PipelinedFailed, r.Pipelined, r.Handovers)
		}
	}
}

func TestPipelinesKeepTheirOrderUnderFaults(t *testing.T) {
	for seed := range testseed.Runs(4, 100) {
		o := sim.Draw(seed, 15_000)
		pipelined(&o)
		if _, err := sim.Run(o); err != nil {
			t.Errorf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
	}
}
