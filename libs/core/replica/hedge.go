package replica

import (
	"bytes"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// hedge halves the messages of a leader's read rounds in a cluster of three voters. One follower's
// response completes a round, so the heartbeat to the slower follower is sent only if the round is
// still open after Tuning.NoticeDelay.
//
// That only delays or drops a message, which Raft tolerates. Periodic heartbeats go to everybody.
type hedge struct {
	// slower is the follower that did not respond first, or 0 if the next round is to find out.
	slower uint64
	probe  []byte          // the context of that round's heartbeats
	armed  bool            // the next heartbeat belongs to a round
	held   *raftpb.Message // the newest round's heartbeat, which confirms the earlier ones too
	due    int64           // by the oldest open round
}

// forget has the next round find out which follower is slower.
func (h *hedge) forget() { h.slower, h.probe = 0, nil }

// hold reports whether it has kept a message until the time due.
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

// noteResponse learns from the first response to the probe which follower is the slower one.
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

// sendHedge sends the held heartbeat once it is due.
func (r *Replica) sendHedge() {
	if h := r.hedge; h.held != nil && r.now >= h.due {
		r.hedge = hedge{}
		r.effects.Send = append(r.effects.Send, h.held)
	}
}
