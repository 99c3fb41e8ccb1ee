package client

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// Node is a storage node in the process of its client.
type Node interface {
	// InProcessConnProvider connects to the node's NATS server.
	nats.InProcessConnProvider
	// Answer answers a request as if it had come over NATS. Where that is not the node's to do,
	// such as a write while another node leads, it does nothing and fails at once with
	// nats.ErrNoResponders. It waits until ctx ends or, unless that is nil, until timeout has a
	// value. It may read m until long after that.
	Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error)
}

// Inside has Connect, with no URLs, connect to a node in this process, and to no other.
// What the node answers itself is handed to it without a message on the bus; all else takes
// the bus. It is for gateways, which log in with a token: see Client.Token.
func Inside(n Node, token string) Option {
	return func(c *config) {
		c.Node, c.GivenOnly = n, true
		c.NATS = append(c.NATS, nats.InProcessServer(n), nats.Token(token))
	}
}
