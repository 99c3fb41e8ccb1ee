package monitor

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc"
)

const (
	// scrapesMax is the number of scrapes that are served at the same time. Further scrapes are refused.
	scrapesMax = 4
)

// The labels for names of users and for key prefixes. MetricsWithoutNames leaves out the metrics that have them.
const (
	LabelUser   = "user"
	LabelPrefix = "prefix"
)

// Monitor has the metrics and probes of one service.
type Monitor struct {
	registry *prometheus.Registry
	ready    readiness
	health   Health // nil: no /health
}

// New makes a Monitor that has the metrics of the process. The function ready returns why the service cannot serve its clients,
// or nil if the service can.
func New(ready func(context.Context) error) *Monitor {
	m := &Monitor{registry: prometheus.NewRegistry(), ready: readiness{check: ready}}
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "kvorum_build_info", Help: "Always 1; the label is the program's version.",
		ConstLabels: prometheus.Labels{"version": svc.ProgramVersion()},
	})
	build.Set(1)
	m.Add(build, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Add adds metrics. It panics if one of them is there already.
func (m *Monitor) Add(all ...prometheus.Collector) { m.registry.MustRegister(all...) }

// Remove removes metrics that were added.
func (m *Monitor) Remove(all ...prometheus.Collector) {
	for _, c := range all {
		m.registry.Unregister(c)
	}
}

// ServeHealth adds etcd's /health to the paths of Serve. It must be called before Serve.
func (m *Monitor) ServeHealth(h Health) { m.health = h }

// Certificate adds a metric for the first expiry among the service's certificates and CAs. ends returns that time, or the zero
// time if the service has no certificate.
func (m *Monitor) Certificate(ends func() time.Time) {
	m.Add(Collect(func(read func(time.Time)) {
		if end := ends(); !end.IsZero() {
			read(end)
		}
	}, Gauge("kvorum_certificate_expiry_timestamp_seconds", "The first expiry among the service's certificates and their CAs, in Unix seconds.",
		func(end time.Time) float64 { return float64(end.Unix()) })))
}

// Metrics answers scrapes.
func (m *Monitor) Metrics() http.Handler { return serveMetrics(m.registry) }

// MetricsWithoutNames answers scrapes at a port for clients. It leaves out the metrics that name users or key prefixes, because a
// scrape needs no login.
func (m *Monitor) MetricsWithoutNames() http.Handler {
	return serveMetrics(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := m.registry.Gather()
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return slices.ContainsFunc(f.GetMetric(), hasName) }), err
	}))
}

func hasName(series *dto.Metric) bool {
	return slices.ContainsFunc(series.GetLabel(), func(l *dto.LabelPair) bool { return l.GetName() == LabelUser || l.GetName() == LabelPrefix })
}

func serveMetrics(from prometheus.Gatherer) http.Handler {
	return promhttp.HandlerFor(from, promhttp.HandlerOpts{
		ErrorLog: slog.NewLogLogger(slog.Default().Handler(), slog.LevelWarn), ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: scrapesMax,
	})
}

// Flag adds --metrics-listen, whose value is for Serve.
func Flag(fs *pflag.FlagSet, address *string) {
	fs.StringVar(address, "metrics-listen", "", "host:port for /metrics, /livez and /readyz, without TLS or authentication; empty: disabled")
}

// Serve serves the metrics and probes at an address until stop is called. It does nothing if the address is empty.
func (m *Monitor) Serve(address string, log *slog.Logger) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}
	server := &http.Server{Handler: m.handler(), ReadTimeout: 5 * time.Second, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
	go func() { _ = server.Serve(l) }() // returns when stop is called
	log.Info("serving metrics and probes", "metrics", "http://"+l.Addr().String()+"/metrics")
	return func() { _ = server.Close() }, nil // scrapes in progress may be cut off
}

// handler serves the metrics and all probes. The liveness probe succeeds whenever the process answers. A restart would not bring
// back a quorum or a disk, and the faults that a restart does cure end the process anyway.
func (m *Monitor) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m.Metrics())
	if m.health != nil {
		mux.Handle("GET /health", m.health)
	}
	live := func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") } // an error only means that the client went away
	mux.HandleFunc("GET /livez", live)
	mux.HandleFunc("GET /healthz", live)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := m.ready.probe(); err != nil {
			http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		live(w, r)
	})
	return mux
}
