package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/member"
)

// Forwardable is a request that a follower can forward to the leader. The Tag of a client's replica.Proposal implements it.
type Forwardable interface {
	Message() *nats.Msg
	Relay(reply *nats.Msg)
}

// forwarder sends requests to the leader. It belongs to the consensus goroutine.
type forwarder struct {
	network Network
	leader  uint64
	// moved is canceled when the leader changes or becomes unknown.
	moved  context.Context
	cancel context.CancelFunc
}

func newForwarder(network Network) *forwarder {
	f := &forwarder{network: network}
	f.moved, f.cancel = context.WithCancel(context.Background())
	return f
}

// follow records the current leader. If that has changed, it cancels the forwarded requests that wait at the previous leader.
func (f *forwarder) follow(leader uint64) {
	if leader != f.leader {
		f.leader = leader
		f.cancel()
		f.moved, f.cancel = context.WithCancel(context.Background())
	}
}

// CancelForwards ends the forwarded requests that wait at the leader, such as those for locks.
func (n *Node) CancelForwards() { n.Do(func(*member.Member) { n.consensus.forwarder.cancel() }) }

// forward sends a request to the leader, and relays the reply.
func (c *consensus) forward(p member.Pass) {
	moved := context.Background()
	if p.Waits {
		moved = c.forwarder.moved
	}
	go func() {
		ctx, cancel := context.WithTimeout(moved, time.Duration(p.Deadline-c.node.Now()))
		defer cancel()
		r, outcome := p.Tag.(Forwardable), member.PassAnswered
		m := r.Message()
		reply, err := c.forwarder.network.Forward(ctx, p.To, m.Subject, m.Header, m.Data)
		switch {
		case err == nil:
			r.Relay(reply)
		case moved.Err() != nil:
			outcome = member.PassMoved
		case errors.Is(err, nats.ErrNoResponders):
			outcome = member.PassUnreached
		default:
			outcome = member.PassSilent
		}
		c.node.Do(func(m *member.Member) { m.Passed(p, outcome) })
	}()
}
