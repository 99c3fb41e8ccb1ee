// Package leak tells a leak from the ups and downs of a resource under a steady load.
package leak

import "slices"

// Tolerance is the share by which a baseline may rise.
const Tolerance = 0.25

// minSamples gives each window enough samples for a quartile.
const minSamples = 16

// Trend summarises the samples of one resource.
type Trend struct {
	// Baselines are the lower quartiles of the second, third and fourth quarter of the samples.
	// The first quarter is warm-up. Garbage, merges and faults raise peaks, but not baselines.
	Baselines [3]float64
	Peak      float64
}

// Of returns the trend of samples taken at regular intervals, and false if they are too few.
func Of(samples []float64) (Trend, bool) {
	n := len(samples)
	if n < minSamples {
		return Trend{}, false
	}
	t := Trend{Peak: slices.Max(samples)}
	for i := range t.Baselines {
		window := slices.Sorted(slices.Values(samples[(i+1)*n/4 : (i+2)*n/4]))
		t.Baselines[i] = window[len(window)/4]
	}
	return t, true
}

// Grows reports whether the baseline rose by more than Tolerance plus slack, and in both steps.
// A single step, as when a cache fills or a follower becomes the leader, is no leak.
func (t Trend) Grows(slack float64) bool {
	a, b, c := t.Baselines[0], t.Baselines[1], t.Baselines[2]
	allowed := a*Tolerance + slack
	return c-a > allowed && min(b-a, c-b) > allowed/4
}
