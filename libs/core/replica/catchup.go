package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// catchUp interleaves a leader's work for a lagging follower with new requests.
//
// For each acknowledgement of such a follower, raft reads the next message from the disk. A whole window
// of them arrives together, so every step would take as long as reading InflightBytes. Instead, they wait
// once a step has spent its budget, and the next step is due at once. To raft, that is network delay.
type catchUp struct {
	budget   int // bytes that this step may still read; negative once it is spent
	appended int // bytes that this step has added to the log
	acks     []*raftpb.Message
	probed   []uint64 // followers whose heartbeat response has caused a read in this step
}

// catchUpFactor times what a step appends may be read in the next, so that followers gain on any load.
const catchUpFactor = 4

// Entries implements raft.Storage. It charges the reads that reach their size limit.
func (s snapshotOffer) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	entries, err := s.Log.Entries(lo, hi, maxSize)
	if err == nil && uint64(len(entries)) < hi-lo {
		s.r.catchUp.budget -= int(maxSize)
	}
	return entries, err
}

// deferAck reports whether it has kept a message for a later step. That never delays a commit directly.
func (r *Replica) deferAck(m *raftpb.Message) bool {
	c := &r.catchUp
	if c.budget >= 0 || m.GetType() != raftpb.MsgAppResp || m.GetIndex() > r.Commit() || len(c.acks) >= r.cfg.Tuning.InflightMessages {
		return false
	}
	c.acks = append(c.acks, m)
	return true
}

// stepHeartbeatResponse lets a follower's heartbeat responses cause one read per step. While raft probes its
// log, each would read the same entries again, and hundreds arrive together when a congested link recovers.
// To raft, the others are lost.
func (r *Replica) stepHeartbeatResponse(m *raftpb.Message) {
	c := &r.catchUp
	if slices.Contains(c.probed, m.GetFrom()) {
		return
	}
	before := c.budget
	r.step(m)
	if c.budget < before {
		c.probed = append(c.probed, m.GetFrom())
	}
}

// stepDeferredAcks begins a step.
func (r *Replica) stepDeferredAcks() {
	c := &r.catchUp
	c.budget, c.appended, c.probed = catchUpFactor*c.appended, 0, nil
	for ; len(c.acks) > 0 && c.budget >= 0; c.acks = c.acks[1:] {
		r.step(c.acks[0])
	}
}
