package etcd

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// metrics count calls by method. Names, labels and bounds are those of etcd.
type metrics struct {
	monitor *monitor.Monitor               // see expose
	store   atomic.Pointer[upstream.Store] // nil until a node has answered
	methods map[string]*method             // by full name; complete before the first call
	bytes   mux.Traffic
	leaders leaderCounter

	started, handled, received, sent *prometheus.CounterVec
	seconds                          *prometheus.HistogramVec
	watchers                         prometheus.Gauge

	clients *prometheus.CounterVec // calls by the version that their clients speak
	pending prometheus.Gauge       // see proposes
	failed  prometheus.Counter
}

// method is what is counted of one method.
type method struct {
	name           string
	started        prometheus.Counter
	handled        *prometheus.CounterVec     // by code
	succeeded      prometheus.Counter         // one of them
	received, sent prometheus.Counter         // messages; nil for unary calls
	seconds        func() prometheus.Observer // of unary calls, from the first one on; nil for streams
	watchers       prometheus.Gauge
}

func newMetrics() *metrics {
	m := &metrics{methods: map[string]*method{}}
	labels := []string{"grpc_method", "grpc_service", "grpc_type"}
	counter := func(name, help string, more ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, append(more, labels...))
	}
	m.started = counter("grpc_server_started_total", "Total number of RPCs started on the server.")
	m.handled = counter("grpc_server_handled_total", "Total number of RPCs completed on the server, regardless of success or failure.", "grpc_code")
	m.received = counter("grpc_server_msg_received_total", "Total number of stream messages received on the server.")
	m.sent = counter("grpc_server_msg_sent_total", "Total number of stream messages sent by the server.")
	m.seconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "grpc_server_handling_seconds", Help: "Histogram of response latency (seconds) of unary calls that had been handled by the server.",
		Buckets: prometheus.DefBuckets,
	}, labels)
	m.watchers = prometheus.NewGauge(prometheus.GaugeOpts{Name: "etcd_debugging_mvcc_watcher_total", Help: "Total number of watchers."})
	m.clients = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "etcd_server_client_requests_total", Help: "The total number of client requests per client version.",
	}, []string{"type", "client_api_version"})
	m.pending = prometheus.NewGauge(prometheus.GaugeOpts{Name: "etcd_server_proposals_pending", Help: "The current number of pending proposals to commit."})
	m.failed = prometheus.NewCounter(prometheus.CounterOpts{Name: "etcd_server_proposals_failed_total", Help: "The total number of failed proposals seen."})
	return m
}

// expose adds the metrics to those of the gateway's node, or else serves them, until stop is called.
func (m *metrics) expose(cfg Config) (stop func(), err error) {
	calls := []prometheus.Collector{
		m.started, m.handled, m.received, m.sent, m.seconds, m.watchers, m.clients, m.pending, m.failed, serverVersion(),
		totalOf("etcd_network_client_grpc_received_bytes_total", "The total number of bytes received from grpc clients.", &m.bytes.Received),
		totalOf("etcd_network_client_grpc_sent_bytes_total", "The total number of bytes sent to grpc clients.", &m.bytes.Sent),
	}
	if m.monitor = cfg.Monitor; m.monitor != nil {
		m.monitor.Add(calls...)
		return func() { m.monitor.Remove(calls...) }, nil // a node that rebuilds itself starts another gateway
	}
	m.monitor = monitor.New(m.ready)
	m.monitor.Add(append(calls, monitor.Collect(m.survey, m.families()...))...)
	m.monitor.ServeHealth(func(ctx context.Context, excluded []string, serializable bool) string {
		if st := m.store.Load(); st != nil {
			return unhealthy(ctx, st, excluded, serializable)
		}
		return "RAFT NO LEADER"
	})
	m.monitor.Certificate(certs.FirstEnd(cfg.Certs, cfg.NATSCerts))
	return m.monitor.Serve(cfg.MetricsListen, cfg.Logger)
}

func totalOf(name, help string, n *atomic.Int64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(n.Load()) })
}

// ready is what /readyz asks beside the clients' port.
func (m *metrics) ready(ctx context.Context) error {
	st := m.store.Load()
	if st == nil {
		return errors.New("no node has responded yet, or the revocation lists are still arriving")
	}
	if err := st.Confirm(ctx, false); err != nil {
		return errors.New(status.Convert(err).Message())
	}
	return nil
}

// register learns which methods a server has.
func (m *metrics) register(server *grpc.Server) {
	for service, info := range server.GetServiceInfo() {
		for _, i := range info.Methods {
			kind := "unary"
			switch {
			case i.IsClientStream && i.IsServerStream:
				kind = "bidi_stream"
			case i.IsServerStream:
				kind = "server_stream"
			case i.IsClientStream:
				kind = "client_stream"
			}
			labels := prometheus.Labels{"grpc_method": i.Name, "grpc_service": service, "grpc_type": kind}
			one := &method{name: i.Name, started: m.started.With(labels), handled: m.handled.MustCurryWith(labels), watchers: m.watchers}
			for code := codes.OK; code <= codes.Unauthenticated; code++ {
				one.handled.WithLabelValues(code.String()) // a rate needs the zero before the first error
			}
			one.succeeded = one.handled.WithLabelValues(codes.OK.String())
			if kind == "unary" {
				one.seconds = sync.OnceValue(func() prometheus.Observer { return m.seconds.With(labels) })
			} else {
				one.received, one.sent = m.received.With(labels), m.sent.With(labels)
			}
			m.methods["/"+service+"/"+i.Name] = one
		}
	}
}

// call is a call under way.
type call struct {
	method *method
	since  time.Time
	timed  bool
}

// start counts a call. req is nil for a stream.
func (m *method) start(req any) call {
	m.started.Inc()
	return call{m, time.Now(), m.seconds != nil && !slowByDesign(req)}
}

// slowByDesign reports whether a request takes long in a healthy cluster: it waits for other clients,
// hashes a password, or goes over the whole store. Its duration is not observed, because etcd's mixin
// raises a critical alert for any slow method except Defragment.
func slowByDesign(req any) bool {
	switch r := req.(type) {
	case *v3lockpb.LockRequest, *v3electionpb.CampaignRequest,
		*pb.AuthenticateRequest, *pb.AuthUserAddRequest, *pb.AuthUserChangePasswordRequest,
		*pb.HashRequest, *pb.HashKVRequest:
		return true
	case *pb.CompactionRequest:
		return r.Physical
	}
	return false
}

// end counts the call with the error that its client gets.
func (c call) end(err error) {
	if c.timed {
		c.method.seconds().Observe(time.Since(c.since).Seconds())
	}
	if err == nil {
		c.method.succeeded.Inc()
		return
	}
	s, ok := status.FromError(err)
	if !ok {
		s = status.FromContextError(err)
	}
	c.method.handled.WithLabelValues(min(s.Code(), codes.Unauthenticated).String()).Inc()
}
