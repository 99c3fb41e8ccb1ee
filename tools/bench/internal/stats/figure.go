// Package stats records latencies and errors, and summarises repeated measurements.
package stats

import (
	"fmt"
	"slices"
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
