// Package stats records latencies and errors, and summarises repeated measurements.
package stats

import (
	"fmt"
	"slices"

	"gonum.org/v1/gonum/stat/distuv"
)

// Figure is a median with the spread around it.
type Figure struct {
	Median float64 `json:"median"`
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
}

// FigureOf is the figure of some values, at least one.
func FigureOf(values []float64) Figure {
	values = slices.Sorted(slices.Values(values))
	n := len(values)
	return Figure{(values[(n-1)/2] + values[n/2]) / 2, values[0], values[n-1]}
}

// MedianOf is the median of some values, at least one, with its confidence interval of 95% or more. The interval is that of the
// sign test, so it assumes no distribution. With fewer than nine values it is their whole range, and with fewer than six it is less certain.
func MedianOf(values []float64) Figure {
	values = slices.Sorted(slices.Values(values))
	n, outside := len(values), 0
	// The true median is below values[i] with the probability that at most i of n coins show heads.
	for (distuv.Binomial{N: float64(n), P: 0.5}).CDF(float64(outside+1)) <= 0.025 {
		outside++
	}
	return FigureOf(values[outside : n-outside])
}

func (f Figure) String() string {
	if f.Low == f.High {
		return Short(f.Median)
	}
	return fmt.Sprintf("%s (%s-%s)", Short(f.Median), Short(f.Low), Short(f.High))
}

// Short prints a number with three digits or so.
func Short(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v >= 99_950:
		return fmt.Sprintf("%.0fk", v/1000)
	case v >= 99.95:
		return fmt.Sprintf("%.0f", v)
	case v >= 9.995:
		return fmt.Sprintf("%.1f", v)
	case v >= 0.0995:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.4f", v)
}
