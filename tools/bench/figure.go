package main

import "github.com/kvorum/kvorum/tools/bench/internal/stats"

// figureIn is the figure of one value of some results, at least one.
func figureIn(list []result, of func(result) float64) stats.Figure {
	values := make([]float64, len(list))
	for i, r := range list {
		values[i] = of(r)
	}
	return stats.FigureOf(values)
}

// ratio compares two systems run by run, which takes out the changes in the whole machine's speed. It returns the median
// with its confidence interval. ok is false where there is nothing to compare.
func ratio(a, b []result, of func(result) float64) (f stats.Figure, ok bool) {
	var values []float64
	for i := range min(len(a), len(b)) {
		if to := of(b[i]); to != 0 {
			values = append(values, of(a[i])/to)
		}
	}
	if len(values) == 0 {
		return stats.Figure{}, false
	}
	return stats.MedianOf(values), true
}
