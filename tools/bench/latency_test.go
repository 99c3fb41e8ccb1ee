package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"runtime/trace"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRelay(t *testing.T) {
	r, err := newRelay()
	if err != nil {
		t.Skip(err)
	}
	defer r.close()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer server.Close()
	go func() {
		if c, err := server.Accept(); err == nil {
			_, _ = io.Copy(c, c)
			c.Close()
		}
	}()
	fronts, err := r.front([]string{server.Addr().String()})
	must.OK(t, err)
	const roundTrip = 20 * time.Millisecond
	r.setRoundTrip(roundTrip)
	c, err := net.Dial("tcp", fronts[0])
	must.OK(t, err)
	defer c.Close()
	for _, size := range []int{1, 3 * relayChunkBytes} {
		sent, began := []byte(strings.Repeat("abcdefg", size)[:size]), time.Now()
		go func() { _, _ = c.Write(sent) }()
		got := make([]byte, size)
		_, err = io.ReadFull(c, got)
		must.OK(t, err)
		if took := time.Since(began); !bytes.Equal(got, sent) || took < roundTrip-2*timerSlack {
			t.Errorf("%d bytes came back after %v, equal: %v", size, took, bytes.Equal(got, sent))
		}
	}
	must.OK(t, r.checkBypass())
	direct, err := net.Dial("tcp", server.Addr().String())
	must.OK(t, err)
	defer direct.Close()
	must.OK(t, poll(time.Minute, "the direct connection to be reported", func() bool { return r.checkBypass() != nil }))
}

// A stalled server delays all requests that are due meanwhile, also those that cannot be sent.
func TestOpenLoopCountsFromTheDueTime(t *testing.T) {
	var sent atomic.Int64
	resume, window := make(chan struct{}), span{from: time.Now()}
	l, err := startOpenLoop(t.Context(), 100_000, func(context.Context, int) (time.Time, error) {
		sent.Add(1)
		<-resume
		return time.Now(), errors.New("failed")
	})
	must.OK(t, err)
	must.OK(t, poll(time.Minute, "the limit of requests in flight", func() bool {
		return sent.Load() == inFlightMax && time.Since(window.from) > 100*time.Millisecond
	}))
	window.to = time.Now()
	close(resume)
	timings := l.stop(window)
	if len(timings) < 2*inFlightMax || slices.ContainsFunc(timings, func(s timing) bool { return s.to.Before(window.to) }) {
		t.Errorf("%d requests were due in the stall, and all must end after it", len(timings))
	}
	if l.errs.count != sent.Load() {
		t.Errorf("%d errors of %d", l.errs.count, sent.Load())
	}
}

func TestExplainTail(t *testing.T) {
	at := func(from, to int) span { return span{time.UnixMilli(int64(from)), time.UnixMilli(int64(to))} }
	timings := []timing{{at(500, 540), time.UnixMilli(500)}}
	for i := range 50 {
		timings = append(timings, timing{at(10*i, 10*i+3), time.UnixMilli(int64(10 * i))})
	}
	got := explainTail([]activity{{"apply", at(0, 100)}, {"flush", at(510, 530)}, {"flush", at(520, 560)}}, timings, at(0, 1000))
	want := []suspect{{"flush", 2, 40 * time.Millisecond, 0.05, 0.75}, {"apply", 1, 100 * time.Millisecond, 0.1, 0}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestReadActivities(t *testing.T) {
	var recorded bytes.Buffer
	if err := trace.Start(&recorded); err != nil {
		t.Skip(err)
	}
	began := time.Now()
	trace.WithRegion(t.Context(), "flush", func() { time.Sleep(2 * activityMin) })
	trace.Stop()
	path := filepath.Join(t.TempDir(), "trace")
	must.OK(t, os.WriteFile(path, recorded.Bytes(), 0o600))
	found, err := readActivities(path, "leader")
	must.OK(t, err)
	if !slices.ContainsFunc(found, func(a activity) bool { return a.name == "leader: flush" && a.from.Sub(began).Abs() < time.Minute }) {
		t.Errorf("%v", found)
	}
}

func TestLatencyReport(t *testing.T) {
	r := &report{Systems: []string{"kvorum", "etcd"}}
	for _, x := range []struct {
		load        string
		ours, etcds float64
	}{{"3000", 9, 6}, {"lone", 2, 1}, {"1000", 3, 4}} {
		row := "latency-get/2ms/all/" + x.load
		r.Rows = append(r.Rows, row)
		r.add(row, "kvorum", result{latency: latency{P50: x.ours, P99: 10}})
		r.add(row, "etcd", result{latency: latency{P50: x.etcds, P99: 20}})
	}
	if got, want := latencyGrid(r, "get")[2][:7], []string{"2 ms", "all", "1000", "3.00", "4.00", "10.0", "20.0"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	charts := latencyCharts(r, "get")
	if points := charts[0].lines[1].points; len(charts) != 2 || len(points) != 2 || points[1].x != 3000 || points[1].y.Median != 6 {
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
