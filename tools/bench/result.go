package main

import (
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// result is what one measurement gave. Watch, Failover, Load, Scale, Command and Upload
// are of the rows that those names say.
type result struct {
	Ops     int64         `json:"ops"`
	Errors  int64         `json:"errors"`
	Elapsed time.Duration `json:"elapsedNanos"`
	stats.Latency
	// usage is the servers': CPU and bytes of the measurement, memory at its end.
	procs.Usage
	DriverCPU float64 `json:"driverCpuSeconds"`
	// SyncsPerOp is how often all nodes together have synced their logs for each operation of a loop, including the warm-up.
	SyncsPerOp float64          `json:"syncsPerOperation,omitempty"`
	ErrorTexts map[string]int64 `json:"errorTexts,omitempty"`
	Watch      *watched         `json:"watch,omitempty"`
	Failover   *failedOver      `json:"failover,omitempty"`
	Load       *loaded          `json:"load,omitempty"`
	Scale      *scaled          `json:"scale,omitempty"`
	Command    *spent           `json:"command,omitempty"`
	Upload     *uploaded        `json:"upload,omitempty"`
	// parts are shown as rows of their own, below this one.
	parts []part
}

// part is what some of a row's operations gave.
type part struct {
	name string
	result
}

// perSecond is the throughput.
func (r result) perSecond() float64 { return over(float64(r.Ops), r.Elapsed.Seconds()) }

// cpuPer10k is the servers' CPU seconds for 10,000 operations; driverPer10k is
// this program's.
func (r result) cpuPer10k() float64    { return over(r.CPUSeconds, float64(r.Ops)) * 10_000 }
func (r result) driverPer10k() float64 { return over(r.DriverCPU, float64(r.Ops)) * 10_000 }

// cpuPercent is the servers' CPU as a part of one core.
func (r result) cpuPercent() float64 { return over(r.CPUSeconds, r.Elapsed.Seconds()) * 100 }

func (r result) p50() float64 { return r.P50 }

// over is a quotient, 0 where there is nothing to divide by.
func over(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}
