package stats

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latency is of operations, milliseconds.
type Latency struct {
	P50  float64 `json:"p50Millis"`
	P99  float64 `json:"p99Millis"`
	P999 float64 `json:"p999Millis"`
	Max  float64 `json:"maxMillis"`
}

// Latencies are recorded by one goroutine.
type Latencies struct{ *hdrhistogram.Histogram }

// NewLatencies takes nanoseconds up to a minute, with three digits.
func NewLatencies() Latencies {
	return Latencies{hdrhistogram.New(1000, int64(time.Minute), 3)}
}

// Record counts what is longer than a minute as a minute.
func (l Latencies) Record(d time.Duration) {
	_ = l.RecordValue(min(int64(d), int64(time.Minute))) // in range by construction
}

func (l Latencies) Summary() Latency {
	at := func(quantile float64) float64 { return float64(l.ValueAtQuantile(quantile)) / 1e6 }
	return Latency{P50: at(50), P99: at(99), P999: at(99.9), Max: float64(l.Max()) / 1e6}
}
