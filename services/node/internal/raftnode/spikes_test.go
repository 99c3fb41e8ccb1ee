package raftnode

import (
	"testing"
	"time"
)

func TestSpikes(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		usual time.Duration
		then  []time.Duration
		want  time.Duration // the backoff after the last step
	}{
		"jitter":             {ms, []time.Duration{10 * ms}, 0},
		"spike":              {ms, []time.Duration{100 * ms}, 400 * ms},
		"then a smaller one": {ms, []time.Duration{100 * ms, 30 * ms}, 370 * ms},
		"large delete":       {ms, []time.Duration{time.Minute}, time.Second},
		"slow disk":          {50 * ms, []time.Duration{100 * ms}, 0},
	} {
		var s spikes
		var now int64
		step := func(took time.Duration) {
			now += int64(took)
			s.observe(now-int64(took), now)
		}
		for range 1000 {
			step(c.usual)
		}
		for _, took := range c.then {
			step(took)
		}
		if got := time.Duration(max(s.recovered.Load()-now, 0)); got != c.want {
			t.Errorf("%s: backoff %v, want %v", name, got, c.want)
		}
	}
}
