package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// latencyTimeoutsMax is the most by which measured latencies may extend a timeout, in election timeouts.
const latencyTimeoutsMax = 8

// reports exchanges measurements of disk and network latency with the other voters.
type reports struct {
	latencyMonitor
	due int64
	// distance caches this node's shortest round-trip time to a quorum (latencyEstimate.Distance) as of the last measurement
	// interval, because every step needs it.
	distance int64
	// diskMeasured is the end of the last measurement interval in which this node wrote to its log.
	diskMeasured int64
}

// report closes the current measurement interval if it is over, and sends this node's measurements to the other voters. A leader
// then compares itself with its followers.
func (r *Replica) report() {
	m := &r.reports
	if r.now < m.due {
		return
	}
	m.due = r.now + latencyInterval/2 + int64(r.cfg.Rand()%uint64(latencyInterval))
	m.Syncing(r.diskAge())
	diskMeasured := m.CloseInterval(r.now - absentTimeouts*max(r.electionTimeout(), latencyInterval))
	if diskMeasured {
		m.diskMeasured = r.now
	}
	m.distance = min(m.Own().Distance, r.electionTimeout())
	if !slices.Contains(r.voters, r.cfg.ID) {
		return
	}
	for _, id := range r.voters {
		if id != r.cfg.ID {
			r.effects.Send = append(r.effects.Send, &raftpb.Message{Type: msgReport.Enum(), From: &r.cfg.ID, To: &id, Context: m.Report(id, r.now)})
		}
	}
	r.compareWithFollowers(diskMeasured)
}

// QuorumLatency returns how many nanoseconds a quorum currently needs to sync and acknowledge an entry, or 0 if that is unknown.
// Timeouts that single out one node as slow are extended by this time, so that no node is blamed when all are slow.
func (r *Replica) QuorumLatency() int64 {
	return min(r.reports.Commit(), latencyTimeoutsMax*r.electionTimeout())
}

// quorumSilence is how long a leader may hear nothing from a follower before it treats that follower as unreachable.
func (r *Replica) quorumSilence() int64 { return r.cfg.Tuning.QuorumSilence + r.reports.distance }

// Latencies are a node's measurements, in nanoseconds.
type Latencies struct {
	// Sync is the median duration of the node's recent durable writes to the log, or 0 if that is unknown. SyncAge is the time
	// since the last such write.
	Sync, SyncAge int64
	RoundTrips    map[uint64]RoundTrip // by voter
}

// Latencies returns the measurements by which leaders compare the voters.
func (r *Replica) Latencies() Latencies {
	l := Latencies{Sync: r.reports.Own().Sync, RoundTrips: r.reports.RoundTrips()}
	if l.Sync > 0 {
		l.SyncAge = r.now - r.reports.diskMeasured
	}
	return l
}
