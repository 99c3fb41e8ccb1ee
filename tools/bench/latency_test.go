package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// A stalled server delays all requests that are due meanwhile, also those that cannot be sent.
func TestOpenLoopCountsFromTheDueTime(t *testing.T) {
	var sent atomic.Int64
	resume, window := make(chan struct{}), span{from: time.Now()}
	l, err := startOpenLoop(t.Context(), 100_000, 0, func(context.Context, int) (time.Time, error) {
		sent.Add(1)
		<-resume
		return time.Now(), errors.New("failed")
	})
	must.OK(t, err)
	must.OK(t, procs.Poll(time.Minute, "the limit of requests in flight", func() bool {
		return sent.Load() == inFlightMax && time.Since(window.from) > 100*time.Millisecond
	}))
	window.to = time.Now()
	close(resume)
	timings := l.stop(window)
	if len(timings) < 2*inFlightMax || slices.ContainsFunc(timings, func(s span) bool { return s.to.Before(window.to) }) {
		t.Errorf("%d requests were due in the stall, and all must end after it", len(timings))
	}
	if l.errs.Count != sent.Load() {
		t.Errorf("%d errors of %d", l.errs.Count, sent.Load())
	}
}

func TestLatencyReport(t *testing.T) {
	r := &report{Systems: []string{drivers.Zoned, "etcd"}}
	for _, x := range []struct {
		load        string
		ours, etcds float64
	}{{"3000", 9, 6}, {"lone", 2, 1}, {"1000", 3, 4}} {
		row := "latency-get/2ms/all/" + x.load
		r.Rows = append(r.Rows, row)
		r.add(row, drivers.Zoned, result{P50: x.ours, P99: 10})
		r.add(row, "etcd", result{P50: x.etcds, P99: 20})
	}
	if got, want := latencyGrid(r, "get")[2][:7], []string{"2 ms", "all", "1000", "3.00", "4.00", "10.0", "20.0"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	charts := latencyCharts(r, "get")
	if points := charts[0].Lines[1].Points; len(charts) != 2 || len(points) != 2 || points[1].X != 3000 || points[1].Y.Median != 6 {
		t.Errorf("%+v", charts)
	}
	var got []string
	for _, line := range measuredGoals(r)[1:] {
		got = append(got, line[2])
	}
	if want := []string{"1.50", "0.50", "1.50"}; !slices.Equal(got, want) {
		t.Errorf("goals: %q, want %q", got, want)
	}
}
