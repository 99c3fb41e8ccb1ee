package watch

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api"
)

// metrics are what operators see of the fan-out, for as long as the process runs.
type metrics struct {
	monitor  *monitor.Monitor
	requests *monitor.Requests
	bus      *natsbus.ClientBus
	// state is nil until this replica of the fan-out has begun to follow the store.
	state             atomic.Pointer[func() (through api.Position, publishes bool)]
	committed, events atomic.Int64
}

func (m *metrics) begun(state func() (api.Position, bool)) { m.state.Store(&state) }

func newMetrics(cfg Config, bus *natsbus.ClientBus) *metrics {
	m := &metrics{bus: bus, requests: monitor.NewRequests("history", "sync")}
	m.monitor = monitor.New(m.ready)
	m.monitor.Add(m.requests, monitor.Collect(m.look, families...))
	m.monitor.Certificate(certs.FirstEnd(cfg.Certs))
	return m
}

// ready returns nil if the replica is publishing events, or is able to as soon as a node asks for them.
func (m *metrics) ready(context.Context) error {
	if m.bus.Routes() == 0 {
		return errors.New("it is not connected to any node")
	}
	if m.state.Load() == nil {
		return errors.New("it is waiting for a leader of the store")
	}
	return nil
}

// replicaSample is the state of this replica of the fan-out at one scrape.
type replicaSample struct {
	publishes            bool
	committed, published int64 // revisions
	events               int64
	load                 natsbus.Load
}

func (m *metrics) look(read func(replicaSample)) {
	s := replicaSample{load: m.bus.Load()}
	if state := m.state.Load(); state != nil {
		through, publishes := (*state)()
		s.published, s.publishes = through.Revision, publishes
	}
	s.events, s.committed = m.events.Load(), m.committed.Load() // read last, so that committed is never below published
	read(s)
}

var families = []monitor.Family[replicaSample]{
	monitor.Gauge("kvorum_fanout_publishing", "1 if this replica sends events to the nodes that ask for them.", func(s replicaSample) float64 { return monitor.Bool(s.publishes) }),
	monitor.Gauge("kvorum_fanout_resting", "Always 0.", func(replicaSample) float64 { return 0 }),
	monitor.Gauge("kvorum_fanout_committed_revision", "Newest revision of the store known to this replica.", func(s replicaSample) float64 { return float64(s.committed) }),
	monitor.Gauge("kvorum_fanout_published_revision", "Revision up to which this replica has followed the store.", func(s replicaSample) float64 { return float64(s.published) }),
	monitor.Gauge("kvorum_fanout_lag_revisions", "Revisions that are committed but not yet read by this replica.", func(s replicaSample) float64 {
		return float64(max(s.committed-s.published, 0))
	}),
	monitor.Counter("kvorum_fanout_events_total", "Events sent by this replica, once for each node that has a subscriber.", func(s replicaSample) float64 { return float64(s.events) }),
	monitor.Gauges("kvorum_bus_routes", "Routes to other servers.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.Routes) })),
	monitor.Gauges("kvorum_bus_pending_bytes", "Bytes waiting to be sent to other servers.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.PendingBytes) })),
	monitor.Counters("kvorum_bus_sent_messages_total", "Messages sent, counted once per connection.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.Sent) })),
}

func ofBus(read func(natsbus.Load) float64) func(replicaSample, func(float64, ...string)) {
	return func(s replicaSample, add func(float64, ...string)) { add(read(s.load), "clients") }
}
