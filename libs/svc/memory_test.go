package svc

import "testing"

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
		if got := memoryLimit(tt.environment, tt.container, tt.machine); got != tt.want {
			t.Errorf("GOMEMLIMIT=%q in %d bytes of %d: %d, want %d", tt.environment, tt.container, tt.machine, got, tt.want)
		}
	}
}
