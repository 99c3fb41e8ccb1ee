package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/routing"
)

// metrics holds the node's metrics and health probes. They last as long as the process, whereas the Node is replaced when corrupt
// data is rebuilt. This struct has the counters. Gauges are read at each scrape (gauges.go).
type metrics struct {
	monitor  *monitor.Monitor
	requests *monitor.Requests
	raft     *raftnode.Metrics

	node     atomic.Pointer[Node] // nil while no node runs
	damaged  atomic.Bool          // no node runs, because the data is corrupt
	scraping sync.Mutex
}

func newMetrics() *metrics {
	var operations []string
	for _, e := range routing.Endpoints() {
		operations = append(operations, e.Name)
	}
	m := &metrics{requests: monitor.NewRequests(operations...)}
	m.monitor = monitor.New(m.ready)
	m.monitor.ServeHealth(m.health)
	m.raft = raftnode.NewMetrics(m.monitor.Add)
	m.monitor.Add(m.requests, monitor.Collect(m.alarms, alarmFamily), monitor.Collect(m.scrape, families...))
	return m
}

// attach makes the metrics and probes report on a running node. detach must be called before that node's store is closed.
func (m *metrics) attach(n *Node) (detach func()) {
	m.damaged.Store(false)
	m.node.Store(n)
	return func() {
		m.node.Store(nil)
		m.scraping.Lock() // waits for a scrape in progress
		defer m.scraping.Unlock()
	}
}

// ready returns nil if the node serves linearizable requests. It confirms that with a read, because a consensus goroutine that
// hangs raises no alarm.
func (m *metrics) ready(ctx context.Context) error {
	n := m.node.Load()
	switch {
	case n == nil && m.damaged.Load():
		return errors.New("its data is corrupt: rebuilding from the other members")
	case n == nil:
		return errors.New("it is starting or stopping")
	}
	if err := n.reporter.Readiness(); err != nil {
		return err
	}
	return n.raft.Barrier(ctx)
}
