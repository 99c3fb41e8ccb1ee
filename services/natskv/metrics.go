package natskv

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/services/natskv/internal/consumer"
)

// Metrics is a prometheus.Collector. It lasts as long as the process, whereas the KeyValue service is restarted when its node
// rebuilds corrupt data.
type Metrics struct {
	requests          *prometheus.CounterVec
	succeeded         sync.Map // of prometheus.Counter, by *operation
	dropped           prometheus.Counter
	lost, unconfirmed prometheus.Counter
	consumers         consumer.Stats
	all               []prometheus.Collector
}

// NewMetrics returns the metrics for Config.
func NewMetrics() *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_natskv_requests_total", Help: "Completed requests of the NATS KeyValue API, by operation and outcome: ok, not_found, conflict, denied, refused or unavailable.",
		}, []string{"operation", "outcome"}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_natskv_unanswered_total", Help: "Requests of the NATS KeyValue API that got no reply: the reply subject was not an inbox, or too many replies were pending.",
		}),
		lost: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_natskv_lost_writes_total", Help: "KeyValue writes without a reply subject that were not applied.",
		}),
		unconfirmed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_natskv_unconfirmed_writes_total", Help: "KeyValue writes without a reply subject whose outcome is unknown.",
		}),
	}
	m.requests.WithLabelValues(opWrite.name, "ok") // so that a scrape shows the service before its first request
	type stats = *consumer.Stats
	m.all = []prometheus.Collector{m.requests, m.dropped, m.lost, m.unconfirmed, monitor.Collect(func(read func(stats)) { read(&m.consumers) },
		monitor.Gauge("kvorum_natskv_consumers", "Watches, key listings and histories of the NATS KeyValue API on this node.",
			func(s stats) float64 { return float64(s.Consumers.Load()) }),
		monitor.Gauge("kvorum_natskv_resumable_watches", "Watches of other nodes, and those that just ended, which this node would resume at once if their client connected.",
			func(s stats) float64 { return float64(s.Resumable.Load()) }),
		monitor.Counter("kvorum_natskv_delivered_total", "Entries sent to consumers.",
			func(s stats) float64 { return float64(s.Delivered.Load()) }),
		monitor.Counter("kvorum_natskv_lagging_total", "Times that a consumer fell behind the changes in memory, and read the store instead.",
			func(s stats) float64 { return float64(s.Replays.Load()) }),
		monitor.Counter("kvorum_natskv_resets_total", "Times that a client had to recreate its consumer, for example after it changed nodes.",
			func(s stats) float64 { return float64(s.Resets.Load()) }),
	)}
	return m
}

func (m *Metrics) answered(op *operation, e *jsapi.Error) {
	if e != nil {
		m.requests.WithLabelValues(op.name, outcome(e)).Inc()
		return
	}
	counter, ok := m.succeeded.Load(op)
	if !ok {
		counter, _ = m.succeeded.LoadOrStore(op, m.requests.WithLabelValues(op.name, "ok"))
	}
	counter.(prometheus.Counter).Inc()
}

func outcome(e *jsapi.Error) string {
	switch {
	case e.Status == 404:
		return "not_found"
	case e.Has(jsapi.WrongLastSequence), e.Has(jsapi.StreamExists):
		return "conflict"
	case e.Has(jsapi.Forbidden):
		return "denied"
	case e.Has(jsapi.Unavailable), e.Has(jsapi.NoSpace), e.Has(jsapi.StreamFailed):
		return "unavailable"
	}
	return "refused"
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(to chan<- *prometheus.Desc) {
	for _, c := range m.all {
		c.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	for _, c := range m.all {
		c.Collect(to)
	}
}
