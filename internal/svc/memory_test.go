package svc

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

// A service tunes the garbage collector only if the environment does not set GOGC.
func TestGOGCDisablesTheTuner(t *testing.T) {
	const given = 7 // below anything that the tuner sets
	before := debug.SetGCPercent(given)
	defer debug.SetGCPercent(before)
	t.Setenv("GOMEMLIMIT", "off")
	for environment, wantTuned := range map[string]bool{"": true, "7": false, "off": false} {
		t.Setenv("GOGC", environment)
		synctest.Test(t, func(t *testing.T) {
			boundMemory(t.Context())
			time.Sleep(time.Second)
		})
		percent := debug.SetGCPercent(given)
		if (percent != given) != wantTuned {
			t.Errorf("with GOGC=%q, the collector runs at %d%%", environment, percent)
		}
	}
}

var garbage []byte

// A service returns its memory once after its start, and once within a minute after a load. It does so with GOGC too.
func TestMemoryIsReturnedAfterALoad(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off")
	t.Setenv("GOGC", "100")
	forcedCollections := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	synctest.Test(t, func(t *testing.T) {
		atStart := forcedCollections()
		boundMemory(t.Context())
		time.Sleep(startup + time.Second)
		if got := forcedCollections() - atStart; got != 1 {
			t.Errorf("after the start, memory was returned %d times, want 1", got)
		}
		time.Sleep(2 * quietEvery) // what earlier tests allocated counts as a load
		before := forcedCollections()
		garbage = make([]byte, quietBytes)
		garbage = nil
		for _, step := range []struct {
			pause time.Duration
			want  uint64
		}{{quietEvery, 0}, {time.Minute - quietEvery, 1}, {time.Hour, 1}} {
			time.Sleep(step.pause)
			got := forcedCollections() - before
			if got != step.want {
				t.Errorf("after another %v, memory was returned %d times, want %d", step.pause, got, step.want)
			}
		}
	})
}

// A load ends once: when less was allocated than a service at rest does.
func TestLoadEnds(t *testing.T) {
	var l load
	var allocated uint64
	for i, step := range []struct {
		bytes uint64
		ended bool
	}{{1, false}, {quietBytes, false}, {quietBytes * 9, false}, {quietBytes - 1, true}, {0, false}, {quietBytes, false}, {5, true}, {5, false}} {
		allocated += step.bytes
		if got := l.ended(allocated); got != step.ended {
			t.Errorf("step %d: ended %v", i, got)
		}
	}
}

func TestMemoryLimit(t *testing.T) {
	for _, tt := range []struct {
		environment        string
		container, machine uint64
		want               int64
	}{
		{"", 0, 0, MemoryLimitBytes},
		{"", 0, 2 << 30, MemoryLimitBytes},
		{"", 0, 16 << 30, 2 << 30},
		{"", 256 << 20, 16 << 30, 192 << 20},
		{"", 4 << 30, 16 << 30, 3 << 30},
		{"100MiB", 256 << 20, 16 << 30, 0},
		{"off", 0, 16 << 30, 0},
	} {
		if got := memoryLimit(tt.environment, tt.container, tt.machine, MemoryLimitBytes); got != tt.want {
			t.Errorf("GOMEMLIMIT=%q in %d bytes of %d: %d, want %d", tt.environment, tt.container, tt.machine, got, tt.want)
		}
	}
}

// A larger minimum holds on every machine, but never overrides the limit of a container.
func TestMemoryLimitOfTwoServices(t *testing.T) {
	for _, tt := range []struct {
		container, machine uint64
		want               int64
	}{
		{0, 2 << 30, 800 << 20},
		{0, 4 << 30, 800 << 20},
		{0, 16 << 30, 2 << 30},
		{512 << 20, 4 << 30, 384 << 20},
	} {
		if got := memoryLimit("", tt.container, tt.machine, 2*MemoryLimitBytes); got != tt.want {
			t.Errorf("in %d bytes of %d: %d, want %d", tt.container, tt.machine, got, tt.want)
		}
	}
}
