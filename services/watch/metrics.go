package watch

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/monitor"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// metrics are what operators see of the fan-out, for as long as the process runs.
type metrics struct {
	monitor  *monitor.Monitor
	requests *monitor.Requests
	bus      *natsbus.ClientBus
	replica  atomic.Pointer[replica] // the newest; nil before the first
}

func newMetrics(cfg Config, bus *natsbus.ClientBus) *metrics {
	m := &metrics{bus: bus, requests: monitor.NewRequests("history", "sync")}
	m.monitor = monitor.New(m.ready)
	m.monitor.Add(m.requests, monitor.Collect(m.look, families...))
	m.monitor.Certificate(certs.FirstEnd(cfg.Certs))
	return m
}

// ready is nil if the replica publishes, or would as soon as it is needed.
func (m *metrics) ready(context.Context) error {
	if m.bus.Routes() == 0 {
		return errors.New("it is not connected to any node")
	}
	if r := m.replica.Load(); r == nil || r.current.Load() == nil {
		return errors.New("it is waiting for a leader of the store")
	}
	return nil
}

// replicaSample is a replica as one scrape sees it.
type replicaSample struct {
	publishes, rests     bool
	committed, published int64 // revisions
	events               int64
	load                 natsbus.Load
}

func (m *metrics) look(read func(replicaSample)) {
	s := replicaSample{load: m.bus.Load()}
	if r := m.replica.Load(); r != nil {
		s.publishes, s.rests, s.events = r.holding.Load(), r.resting.Load() != nil, r.events.Load()
		if now := r.current.Load(); now != nil {
			s.published = now.Through().Revision
		}
		s.committed = r.committed.Load() // last, since it is never behind
	}
	read(s)
}

var families = []monitor.Family[replicaSample]{
	monitor.Gauge("kvorum_fanout_publishing", "1 if this replica is the one that publishes.", func(s replicaSample) float64 { return monitor.Bool(s.publishes) }),
	monitor.Gauge("kvorum_fanout_resting", "1 while the fan-out is idle because there are no watchers.", func(s replicaSample) float64 { return monitor.Bool(s.rests) }),
	monitor.Gauge("kvorum_fanout_committed_revision", "Newest revision of the store known to this replica.", func(s replicaSample) float64 { return float64(s.committed) }),
	monitor.Gauge("kvorum_fanout_published_revision", "Revision up to which all events are published.", func(s replicaSample) float64 { return float64(s.published) }),
	monitor.Gauge("kvorum_fanout_lag_revisions", "Revisions that are committed but not yet published; 0 while there are no watchers.", func(s replicaSample) float64 {
		if s.rests {
			return 0
		}
		return float64(max(s.committed-s.published, 0))
	}),
	monitor.Counter("kvorum_fanout_events_total", "Events published by this replica; only events with a subscriber are published.", func(s replicaSample) float64 { return float64(s.events) }),
	monitor.Gauges("kvorum_bus_routes", "Routes to other servers.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.Routes) })),
	monitor.Gauges("kvorum_bus_pending_bytes", "Bytes waiting to be sent to other servers.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.PendingBytes) })),
	monitor.Counters("kvorum_bus_sent_messages_total", "Messages sent, counted once per connection.", []string{"bus"}, ofBus(func(l natsbus.Load) float64 { return float64(l.Sent) })),
}

func ofBus(read func(natsbus.Load) float64) func(replicaSample, func(float64, ...string)) {
	return func(s replicaSample, add func(float64, ...string)) { add(read(s.load), "clients") }
}
