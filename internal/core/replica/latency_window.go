package replica

import "slices"

const (
	// latencyWindowSize is how many samples a window keeps, one per measurement interval.
	latencyWindowSize = 9
	// latencySamplesMin is the number of samples that a median requires.
	latencySamplesMin = 5
	// At most latencySpreadFactor times the difference between the longest and the shortest sample is attributed to queueing.
	latencySpreadFactor = 4
)

// latencyWindow is a sliding window of latency samples. It has the shortest duration that was measured in each of the last measurement
// intervals. Intervals without a measurement are left out.
type latencyWindow struct {
	samples []int64 // oldest first
	current int64   // the shortest duration in the current interval; 0 if there is none yet
}

func (w *latencyWindow) observe(took int64) {
	if w.current == 0 || took < w.current {
		w.current = max(took, 1)
	}
}

// closeInterval ends the current measurement interval, and adds its sample to the window. It reports whether the interval had a
// measurement.
func (w *latencyWindow) closeInterval() bool {
	if w.current == 0 {
		return false
	}
	if len(w.samples) == latencyWindowSize {
		w.samples = slices.Delete(w.samples, 0, 1)
	}
	w.samples, w.current = append(w.samples, w.current), 0
	return true
}

// shortest returns the smallest sample, or 0 if there is none.
func (w *latencyWindow) shortest() int64 {
	if len(w.samples) == 0 {
		return 0
	}
	return slices.Min(w.samples)
}

// median returns the median of the samples minus the given queueing delay, or 0 if there are too few samples. The less the
// samples vary, the less is subtracted, because time in a queue varies, whereas the latency of the network itself does not.
func (w *latencyWindow) median(queueing int64) int64 {
	if len(w.samples) < latencySamplesMin {
		return 0
	}
	sorted := slices.Sorted(slices.Values(w.samples))
	spread := sorted[len(sorted)-1] - sorted[0]
	return max(sorted[len(sorted)/2]-min(queueing, latencySpreadFactor*spread), 1)
}
