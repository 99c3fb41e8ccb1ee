package replica

import (
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// logHolds keeps every node from truncating the log entries that a lagging follower still needs. The follower can then catch up
// from whichever node leads next, even after a snapshot that an earlier leader began to send.
//
// A heartbeat response carries the index of the snapshot that its sender is receiving. A leader's heartbeat carries the lowest
// index after which some follower still needs the log's entries: see piggyback.
type logHolds struct {
	receiving uint64 // the index of the snapshot that this node is receiving, or 0
	announced uint64 // the index after which followers need the log, as this leader's heartbeats announce it, or 0
	leader    logHold
	follower  logHold // the snapshot that a follower is receiving; one is enough, because only one snapshot is sent at a time
}

// logHold is an index after which a peer needs the log's entries, and the time when the peer last reported it.
type logHold struct {
	index uint64
	at    int64
}

// heard records the index that a peer has reported. An index of 0 is ignored.
func (h *logHold) heard(index uint64, now int64) {
	if index != 0 {
		*h = logHold{index, now}
	}
}

// since returns the index if it was reported at that time or later, otherwise 0.
func (h logHold) since(time int64) uint64 {
	if h.at < time {
		return 0
	}
	return h.index
}

// ReceivingSnapshot reports that this node is receiving the snapshot with the given index. The owner calls it again with 0 once
// the transfer has failed, or the snapshot has been installed or dropped.
func (r *Replica) ReceivingSnapshot(index uint64) { r.holds.receiving = index }

// followerReceives reports whether a follower is still receiving a snapshot, and would refuse another.
func (r *Replica) followerReceives() bool {
	return r.holds.follower.since(r.now-r.electionTimeout()) != 0
}

// announceHold computes the index that a leader's next heartbeats carry: the lowest index after which a follower that is still
// responding needs the log.
func (r *Replica) announceHold() {
	r.holds.announced = 0
	first, err := r.cfg.Log.FirstIndex()
	if err != nil || !r.role.Leading {
		return
	}
	lowest, absent := uint64(math.MaxUint64), absentTimeouts*r.electionTimeout()
	hold := func(index uint64) {
		if index != 0 && index+1 >= first {
			lowest = min(lowest, index)
		}
	}
	hold(r.sending.GetSnapshot().GetMetadata().GetIndex())
	hold(r.holds.follower.since(r.now - absent))
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != r.cfg.ID && r.heardWithin(id, absent) {
			hold(logEnd(pr))
		}
	})
	if lowest < r.applied.index {
		r.holds.announced = lowest
	}
}

// logEnd is the index after which a follower needs the log.
func logEnd(pr tracker.Progress) uint64 {
	if pr.State == tracker.StateProbe {
		return max(pr.Match, pr.Next-1) // after a snapshot, Next has advanced but Match may not have
	}
	return pr.Match
}

func (r *Replica) electionTimeout() int64 { return int64(r.cfg.Tuning.ElectionTicks) * TickNanos }
