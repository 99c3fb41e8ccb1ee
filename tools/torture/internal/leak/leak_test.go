package leak

import "testing"

func TestGrows(t *testing.T) {
	for name, c := range map[string]struct {
		sample func(i int) int
		grows  bool
	}{
		"constant":            {func(int) int { return 100 }, false},
		"sawtooth":            {func(i int) int { return 100 + 20*(i%37) }, false},
		"warm-up":             {func(i int) int { return 10 * min(i, 100) }, false},
		"one step":            {func(i int) int { return 100 + 500*(i/290) + i/100 }, false},
		"rising peaks":        {func(i int) int { return 100 + i*(i%2) }, false},
		"within the slack":    {func(i int) int { return i / 50 }, false},
		"leak":                {func(i int) int { return 100 + i/3 }, true},
		"leak under sawtooth": {func(i int) int { return 100 + i + 10*(i%37) }, true},
	} {
		samples := make([]float64, 400)
		for i := range samples {
			samples[i] = float64(c.sample(i))
		}
		if trend, ok := Of(samples); !ok || trend.Grows(10) != c.grows {
			t.Errorf("%s: %v, %v; want growth: %v", name, trend, ok, c.grows)
		}
	}
	if _, ok := Of(make([]float64, minSamples-1)); ok {
		t.Error("a trend from too few samples")
	}
}
