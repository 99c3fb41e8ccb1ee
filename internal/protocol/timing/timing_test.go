package timing

import (
	"testing"
	"time"
)

func TestSlowReply(t *testing.T) {
	for _, c := range []struct{ election, latency, want time.Duration }{
		{0, 0, 4 * time.Second},
		{0, time.Second, 4 * time.Second},
		{0, 1500 * time.Millisecond, 6 * time.Second},
		{0, 8 * time.Second, 7 * time.Second},
		{5 * time.Second, 8 * time.Second, 20 * time.Second},
	} {
		if got := Scale(c.election).SlowReply(c.latency); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// Raft's random timeout is up to twice the election timeout.
func TestStopOutlastsAnElection(t *testing.T) {
	for _, election := range []time.Duration{minElection, DefaultElection, maxElection} {
		if got := Scale(election).Stop(); got <= 2*election {
			t.Errorf("election timeout %v: a stop waits only %v", election, got)
		}
	}
}
