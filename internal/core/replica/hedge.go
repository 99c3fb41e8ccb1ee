package replica

import (
	"bytes"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// hedge halves the messages with which a leader confirms linearizable reads in a cluster of three voters. Each confirmation is a
// round of heartbeats, which one follower's response completes. So the heartbeat to the slower follower is sent only if the round
// is still incomplete after Tuning.NoticeDelay.
//
// Holding back that heartbeat only delays or drops a message, which Raft tolerates. Periodic heartbeats go to all followers.
type hedge struct {
	// slower is the follower that did not respond first to a probe round, or 0 if that is not known. A probe round confirms reads
	// with heartbeats that go to both followers at once.
	slower uint64
	probe  []byte          // the context of the probe round's heartbeats
	armed  bool            // the next heartbeat belongs to a round that confirms reads
	held   *raftpb.Message // the delayed heartbeat of the newest round; a response to it also confirms earlier rounds
	due    int64           // when to send the heartbeat in held; determined by the oldest incomplete round
}

// forget discards which follower is slower, so that the next round of heartbeats for reads goes to both followers and measures
// that again.
func (h *hedge) forget() { h.slower, h.probe = 0, nil }

// hold delays m until the time due, if m is the heartbeat to the slower follower in a round that confirms reads. It reports
// whether it has kept m.
func (h *hedge) hold(m *raftpb.Message, due int64) bool {
	if !h.armed || m.GetType() != raftpb.MsgHeartbeat {
		return false
	}
	if h.slower == 0 {
		h.armed = false
		if h.probe == nil {
			h.probe = m.GetContext()
		}
	}
	if m.GetTo() != h.slower {
		return false
	}
	if h.held == nil {
		h.due = due
	}
	h.armed, h.held = false, m
	return true
}

// noteResponse learns which follower is slower, from the first response to a round of heartbeats that went to both followers at
// once.
func (r *Replica) noteResponse(m *raftpb.Message) {
	if r.hedge.slower != 0 || m.GetType() != raftpb.MsgHeartbeatResp || len(m.GetContext()) == 0 ||
		!bytes.Equal(m.GetContext(), r.hedge.probe) || len(r.voters) != 3 || !slices.Contains(r.voters, m.GetFrom()) {
		return
	}
	for _, id := range r.voters {
		if id != r.cfg.ID && id != m.GetFrom() {
			r.hedge.slower = id
		}
	}
}

// sendHedge sends the delayed heartbeat to the slower follower, once that heartbeat is due.
func (r *Replica) sendHedge() {
	if h := r.hedge; h.held != nil && r.now >= h.due {
		r.hedge = hedge{}
		r.effects.Send = append(r.effects.Send, h.held)
	}
}
