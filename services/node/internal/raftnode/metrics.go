package raftnode

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/svc/monitor"
)

// Metrics count Raft's events. They outlive a Node, which is replaced when corrupt data is rebuilt.
type Metrics struct {
	writes, entries      prometheus.Histogram // the duration and size of durable log writes
	proposals, leaders   prometheus.Counter
	snapshots, transfers *prometheus.CounterVec
	leader               uint64 // the last known leader; owned by the consensus goroutine

	// For metrics with etcd's names:
	logWrites, checkpoints diskTimes
	etcdLeaders            prometheus.Counter
}

// NewMetrics creates the metrics and registers them with add.
func NewMetrics(add func(...prometheus.Collector)) *Metrics {
	m := &Metrics{
		writes: prometheus.NewHistogram(monitor.Seconds("kvorum_log_write_duration_seconds", "Latency of writes to the Raft log, including the disk sync.")),
		entries: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kvorum_log_write_entries", Help: "Entries per write to the Raft log.", Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
		proposals: prometheus.NewCounter(prometheus.CounterOpts{Name: "kvorum_raft_proposals_total", Help: "Writes received by this node. Concurrent writes share a log entry."}),
		leaders:   prometheus.NewCounter(prometheus.CounterOpts{Name: "kvorum_raft_leader_changes_total", Help: "Leader changes seen by this node."}),
		snapshots: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kvorum_snapshots_total", Help: "Snapshot transfers, by direction (sent, received) and outcome (ok, failed)."}, []string{"direction", "outcome"}),
		transfers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_raft_leader_transfers_total", Help: "Leadership transfers that this node began by itself, by reason (connectivity, disk, round_trip, priority).",
		}, []string{"reason"}),

		etcdLeaders: prometheus.NewCounter(prometheus.CounterOpts{Name: "etcd_server_leader_changes_seen_total", Help: "Leader changes seen by this node."}),
	}
	for _, direction := range [...]string{"sent", "received"} {
		m.snapshots.WithLabelValues(direction, "ok")
		m.snapshots.WithLabelValues(direction, "failed")
	}
	for _, reason := range []replica.MoveReason{replica.MoveConnectivity, replica.MoveDisk, replica.MoveRoundTrip, replica.MovePriority} {
		m.transfers.WithLabelValues(string(reason))
	}
	add(m.transfers, m.writes, m.entries, m.proposals, m.leaders, m.snapshots, m.etcdLeaders)
	return m
}

// led records the current leader, or 0 for none, and counts a change.
func (m *Metrics) led(leader uint64) {
	if leader != 0 && leader != m.leader {
		m.leader = leader
		m.leaders.Inc()
		m.etcdLeaders.Inc()
	}
}

// wrote observes a write to the Raft log.
func (m *Metrics) wrote(w *member.Write, took time.Duration) {
	if w.Durable() && !w.Installs() {
		m.writes.Observe(took.Seconds())
		m.logWrites.observe(took)
		m.entries.Observe(float64(len(w.Batch.Entries)))
	}
}

// snapshot counts a snapshot that was sent or received.
func (m *Metrics) snapshot(direction string, err error) {
	outcome := "ok"
	if err != nil {
		outcome = "failed"
	}
	m.snapshots.WithLabelValues(direction, outcome).Inc()
}
