package replica

import (
	"go.etcd.io/raft/v3/raftpb"
)

// clockWarning is how far a leader's clock may be from the cluster's time without a warning.
const clockWarning = 30_000 * millisecond

// Responses to votes and heartbeats carry their sender's wall clock, so a leader knows the
// clocks of a majority from its election on. They use the field Vote, which raft reads
// only in messages to the local storage; older versions ignore it.
func carriesClock(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgVoteResp || m.GetType() == raftpb.MsgHeartbeatResp
}

// addClock adds this node's wall clock to an outgoing message.
func (r *Replica) addClock(m *raftpb.Message) {
	if carriesClock(m) {
		m.Vote = new(uint64(max(r.cfg.WallClock(), 1)))
	}
}

// readClock records the wall clock in a peer's message.
func (r *Replica) readClock(m *raftpb.Message) {
	if wall := int64(m.GetVote()); wall > 0 && carriesClock(m) {
		r.clock.Heard(m.GetFrom(), wall, r.now)
	}
}

// TimeRecorded reports the time in the state machine, 0 if it has none.
func (r *Replica) TimeRecorded(time int64) { r.clock.Recorded(time, r.now) }

// Time returns the cluster's time as Unix time in nanoseconds: see package clustertime.
// It is meaningful on the leader, which writes it into entries.
func (r *Replica) Time() int64 {
	own := r.cfg.WallClock()
	time := r.clock.Time(own, r.now, r.voters)
	off := max(own-time, time-own) > clockWarning
	if off && !r.clockOff {
		r.cfg.Logger.Warningf("this node's clock differs by %+d s from the cluster's time, which is used for revision timestamps instead: check the clocks of all nodes", (own-time)/(1000*millisecond))
	}
	r.clockOff = off
	return time
}
