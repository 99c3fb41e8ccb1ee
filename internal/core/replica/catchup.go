package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// catchUp interleaves a leader's work for a lagging follower with new requests.
//
// For each acknowledgement from a lagging follower, raft reads the entries of the next message from the disk. The
// acknowledgements of all messages in flight arrive together, so every step of the replica's loop would take as long as reading
// Tuning.InflightBytes.
//
// To avoid that, each step has a budget of bytes to read. Once the budget is spent, further acknowledgements are deferred to the
// next step, which is due at once. To raft, that looks like network delay.
type catchUp struct {
	budget   int // bytes that this step may still read; negative once it is spent
	appended int // bytes that this step has added to the log
	acks     []*raftpb.Message
	probed   []uint64 // followers whose heartbeat response has caused a read in this step
}

// catchUpFactor sets how many bytes of the log one step may read for lagging followers, as a multiple of the bytes that the
// previous step appended. A lagging follower therefore catches up under any write load.
const catchUpFactor = 4

// Entries implements raft.Storage. A read that is cut off by maxSize is charged to the step's catch-up budget.
func (s snapshotOffer) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	entries, err := s.Log.Entries(lo, hi, maxSize)
	if err == nil && uint64(len(entries)) < hi-lo {
		s.r.catchUp.budget -= int(maxSize)
	}
	return entries, err
}

// deferAck keeps an append response for a later step if this step's read budget is spent, and reports whether it did. Responses
// that could advance the commit index are never deferred.
func (r *Replica) deferAck(m *raftpb.Message) bool {
	c := &r.catchUp
	if c.budget >= 0 || m.GetType() != raftpb.MsgAppResp || m.GetIndex() > r.Commit() || len(c.acks) >= r.cfg.Tuning.InflightMessages {
		return false
	}
	c.acks = append(c.acks, m)
	return true
}

// stepHeartbeatResponse passes a heartbeat response to raft, unless an earlier response from the same follower has already caused
// a log read in this step.
//
// While raft probes a follower's log, each response makes raft read the same entries again, and hundreds of responses arrive
// together when a congested link recovers. To raft, the dropped responses look like lost messages.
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

// stepDeferredAcks runs at the start of a step. It renews the read budget, and passes deferred acknowledgements to raft until the
// budget is spent.
func (r *Replica) stepDeferredAcks() {
	c := &r.catchUp
	c.budget, c.appended, c.probed = catchUpFactor*c.appended, 0, nil
	for ; len(c.acks) > 0 && c.budget >= 0; c.acks = c.acks[1:] {
		r.step(c.acks[0])
	}
}
