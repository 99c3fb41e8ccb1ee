package membership

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/bus"
)

// Gate drops Raft's messages from a peer until a handshake with that peer has succeeded. So every peer that takes part in an
// election with this node has confirmed that this node's data has not been replaced by an older copy.
type Gate struct {
	bus.Handler
	verified   sync.Map    // the ids of the peers whose handshake has succeeded
	unverified chan uint64 // nodes that need a handshake: members, and anyone who sends messages
}

// NewGate returns a handler for the peer bus that passes messages on to inbox.
func NewGate(inbox bus.Handler) *Gate {
	return &Gate{Handler: inbox, unverified: make(chan uint64, 16)}
}

// Receive implements bus.Handler.
func (g *Gate) Receive(from uint64, msgs []*raftpb.Message) {
	if _, ok := g.verified.Load(from); ok {
		g.Handler.Receive(from, msgs)
		return
	}
	select {
	case g.unverified <- from:
	default: // the peer will send again
	}
}

// Send implements bus.Transport. It sends nothing to a peer before the handshake.
func (j *Manager) Send(to uint64, msgs []*raftpb.Message) bool {
	_, ok := j.gate.verified.Load(to)
	return ok && j.peers.Send(to, msgs)
}
