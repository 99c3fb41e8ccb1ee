package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/monitor"
)

// scrapeWithin bounds the wait for what only the consensus goroutine knows. One that hangs
// is to be seen.
const scrapeWithin = time.Second

// metrics are what operators see of a node. They last as long as the process, while the
// node may begin anew with other data. What counts is here, the rest is read from the node
// (seen.go).
type metrics struct {
	monitor  *monitor.Monitor
	requests *monitor.Requests
	// Of the Raft log: how long a durable write takes, and how many entries it has.
	writes, entries prometheus.Histogram
	proposals       prometheus.Counter
	leaders         prometheus.Counter // how often another one was known
	leader          uint64             // the last one; of the consensus goroutine
	snapshots       *prometheus.CounterVec

	node     atomic.Pointer[Node] // nil while there is none
	damaged  atomic.Bool          // there is none because of that
	scraping sync.Mutex
}

func newMetrics() *metrics {
	m := &metrics{
		writes: prometheus.NewHistogram(monitor.Seconds("kvorum_log_write_duration_seconds", "Time of a write to the Raft log, including the disk's sync.")),
		entries: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kvorum_log_write_entries", Help: "Entries in a write to the Raft log.", Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
		proposals: prometheus.NewCounter(prometheus.CounterOpts{Name: "kvorum_raft_proposals_total", Help: "Writes that came to this node. Those that come together share a log entry."}),
		leaders:   prometheus.NewCounter(prometheus.CounterOpts{Name: "kvorum_raft_leader_changes_total", Help: "How often this node has learned of another leader."}),
		snapshots: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kvorum_snapshots_total", Help: "Whole states, by direction (sent, received) and outcome (ok, failed)."}, []string{"direction", "outcome"}),
	}
	var operations []string
	for _, e := range endpoints() {
		operations = append(operations, e.Name)
	}
	m.requests = monitor.NewRequests(operations...)
	for _, direction := range [...]string{"sent", "received"} {
		m.snapshots.WithLabelValues(direction, "ok")
		m.snapshots.WithLabelValues(direction, "failed")
	}
	m.monitor = monitor.New(m.ready)
	m.monitor.Add(m.requests, m.writes, m.entries, m.proposals, m.leaders, m.snapshots,
		monitor.Collect(m.alarms, alarmFamily), monitor.Collect(m.look, families...))
	return m
}

// attach shows a node that runs; the returned function ends that, before its store is closed.
func (m *metrics) attach(n *Node) (detach func()) {
	m.damaged.Store(false)
	m.node.Store(n)
	return func() {
		m.node.Store(nil)
		m.scraping.Lock() // whoever still looks at it
		defer m.scraping.Unlock()
	}
}

// led notes who leads, 0 for nobody.
func (m *metrics) led(leader uint64) {
	if leader != 0 && leader != m.leader {
		m.leader = leader
		m.leaders.Inc()
	}
}

// wrote notes a write to the Raft log.
func (m *metrics) wrote(w *member.Write, took time.Duration) {
	if w.Durable() && !w.Installs() {
		m.writes.Observe(took.Seconds())
		m.entries.Observe(float64(len(w.Batch.Entries)))
	}
}

// snapshot notes that one was sent or received.
func (m *metrics) snapshot(direction string, err error) {
	outcome := "ok"
	if err != nil {
		outcome = "failed"
	}
	m.snapshots.WithLabelValues(direction, outcome).Inc()
}

// ready is nil if the node serves linearizable requests. It confirms readiness with a read,
// because a consensus goroutine that hangs raises no alarm; it answers no status either.
func (m *metrics) ready(ctx context.Context) error {
	n := m.node.Load()
	switch {
	case n == nil && m.damaged.Load():
		return errors.New("its data is damaged: it is copied from the others")
	case n == nil:
		return errors.New("it is starting or stopping")
	}
	if err := n.readiness(); err != nil {
		return err
	}
	done := make(probe, 1)
	n.read(done)
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.New("no quorum answers in time")
	}
}

// probe is a read that only wants to know whether it can be served.
type probe chan error

func (p probe) run(*mvcc.Published) { p <- nil }
func (p probe) fail(err error)      { p <- err }

// onConsensus runs fn on the consensus goroutine; false if it does not in time.
func (n *Node) onConsensus(fn func(*consensus)) bool {
	done := make(chan struct{})
	n.box.do(func(c *consensus) { fn(c); close(done) })
	timeout := time.NewTimer(scrapeWithin)
	defer timeout.Stop()
	select {
	case <-done:
		return true
	case <-timeout.C:
	case <-n.ctx.Done():
	}
	return false
}
