package replica

import "go.etcd.io/raft/v3/raftpb"

// catchUp interleaves a leader's work for a lagging follower with new requests.
//
// For each acknowledgement of such a follower, raft reads the next message from the disk. A whole window
// of them arrives together, so every step would take as long as reading InflightBytes. Instead, they wait
// once a step has read a full message, and the next step is due at once. To raft, that is network delay.
type catchUp struct {
	spent bool // a read of the log has reached its size limit since the last Advance
	acks  []*raftpb.Message
}

// Entries implements raft.Storage.
func (s snapshotOffer) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	entries, err := s.Log.Entries(lo, hi, maxSize)
	if err == nil && uint64(len(entries)) < hi-lo {
		s.r.catchUp.spent = true
	}
	return entries, err
}

// deferAck reports whether it has kept a message for a later step. That never delays a commit directly.
func (r *Replica) deferAck(m *raftpb.Message) bool {
	c := &r.catchUp
	if !c.spent || m.GetType() != raftpb.MsgAppResp || m.GetIndex() > r.Commit() || len(c.acks) >= r.cfg.Tuning.InflightMessages {
		return false
	}
	c.acks = append(c.acks, m)
	return true
}

// stepDeferredAcks begins a step.
func (r *Replica) stepDeferredAcks() {
	c := &r.catchUp
	for c.spent = false; len(c.acks) > 0 && !c.spent; c.acks = c.acks[1:] {
		r.step(c.acks[0])
	}
}
