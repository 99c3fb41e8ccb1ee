package monitor

import (
	"cmp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/libs/api"
)

// Requests counts a service's requests, and how long they took. Observe allocates nothing
// for a request that succeeds.
type Requests struct {
	total      *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	operations map[string]*operation // never changed
}

// operation has the metrics of one operation. They are created at its first request, because each scrape would otherwise carry
// hundreds of zeros.
type operation struct {
	once    sync.Once
	ok      prometheus.Counter
	seconds prometheus.Observer
}

// NewRequests counts requests for the named operations; others are ignored.
func NewRequests(operations ...string) *Requests {
	r := &Requests{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_requests_total", Help: "Completed requests, by operation and outcome: ok, or the error kind.",
		}, []string{"operation", "outcome"}),
		seconds:    prometheus.NewHistogramVec(Seconds("kvorum_request_duration_seconds", "Request latency, from arrival to reply."), []string{"operation"}),
		operations: map[string]*operation{},
	}
	for _, name := range operations {
		r.operations[name] = &operation{}
	}
	return r
}

// Observe counts an answered request. A nil Requests counts nothing.
func (r *Requests) Observe(name string, took time.Duration, err error) {
	if r == nil {
		return
	}
	o := r.operations[name]
	if o == nil {
		return
	}
	o.once.Do(func() { o.ok, o.seconds = r.total.WithLabelValues(name, "ok"), r.seconds.WithLabelValues(name) })
	o.seconds.Observe(took.Seconds())
	if err == nil {
		o.ok.Inc()
		return
	}
	r.total.WithLabelValues(name, string(cmp.Or(api.KindOf(err), api.KindInternal))).Inc()
}

// Describe and Collect implement prometheus.Collector.
func (r *Requests) Describe(to chan<- *prometheus.Desc) {
	r.total.Describe(to)
	r.seconds.Describe(to)
}

func (r *Requests) Collect(to chan<- prometheus.Metric) {
	r.total.Collect(to)
	r.seconds.Collect(to)
}

// Seconds returns the options for a histogram of durations, with buckets from half a millisecond to ten seconds. It is also a
// native histogram, for a Prometheus that supports those.
func Seconds(name, help string) prometheus.HistogramOpts {
	return prometheus.HistogramOpts{
		Name: name, Help: help, Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
	}
}
