package svc

import (
	"testing"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

func TestGCHeadroomFollowsTheLoad(t *testing.T) {
	const mib = 1 << 20
	var tuner gcTuner
	var allocated uint64
	for _, step := range []struct {
		name            string
		perSecond, live uint64
		samples, want   int
	}{
		{"idle", mib / 10, 32 * mib, 1, gcPercentIdle},
		{"a light load gets ten seconds", 2 * mib, 32 * mib, 1, 62},
		{"a small change is ignored", 2*mib + mib/4, 32 * mib, 1, 62},
		{"so is a pause of five seconds", 0, 32 * mib, 20, 62},
		{"a heavy load gets the most", 1000 * mib, 32 * mib, 1, 100},
		{"a tiny heap gets no more than that", 1000 * mib, mib, 1, 800},
		{"nor does one with a few more buffers", 1000 * mib, 48 * mib, 1, 66},
		{"nor one that is larger for a single collection", 1000 * mib, 80 * mib, 4, 40},
		{"a heap that stays large may double", 1000 * mib, 81 * mib, 1, 98},
		{"the headroom goes when the load has ended", 0, 32 * mib, 600, gcPercentIdle},
	} {
		got := 0
		for range step.samples {
			allocated += uint64(float64(step.perSecond) * wait.Tick.Seconds())
			got = tuner.sample(allocated, step.live)
		}
		if got != step.want {
			t.Errorf("%s: GOGC is %d, want %d", step.name, got, step.want)
		}
	}
}
