package svc

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestGCHeadroomGrowsWithLargeObjects(t *testing.T) {
	const live, allocated = 32 << 20, 1 << 30
	for name, c := range map[string]struct {
		objectBytes uint64
		memoryLimit int64
		percent     int
	}{
		"small objects":       {200, math.MaxInt64, 100},
		"large objects":       {4096, math.MaxInt64, 400},
		"little spare memory": {4096, 320 << 20, 200},
		"scarce memory":       {4096, 255 << 20, 100},
	} {
		t.Run(name, func(t *testing.T) {
			defer debug.SetMemoryLimit(debug.SetMemoryLimit(c.memoryLimit))
			var tuner gcTuner
			tuner.sample(0, live)
			tuner.observeObjects(allocated, allocated/c.objectBytes)
			must.Equal(t, tuner.sample(allocated, live), c.percent)
		})
	}
}
