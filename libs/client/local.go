package client

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// Node is a storage node that runs in the same process as its client.
type Node interface {
	// InProcessConnProvider connects to the node's NATS server.
	nats.InProcessConnProvider
	// Answer answers a request as if it had arrived over NATS. If the request is not for this node, such as a write while another
	// node leads, Answer does nothing and fails at once with nats.ErrNoResponders. Otherwise it waits for the reply until ctx
	// ends or the channel timeout fires. That channel may be nil. The node may still read m long after Answer has returned.
	Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error)
}

// Inside makes Connect, called without URLs, connect only to a node in this process. Requests that this node can answer itself
// are passed to it by a function call, and all others go through its NATS server. Inside is for gateways, which log in with a
// token: see Client.Token.
func Inside(n Node, token string) Option {
	return func(c *config) {
		c.Node, c.GivenOnly = n, true
		c.NATS = append(c.NATS, nats.InProcessServer(n), nats.Token(token))
	}
}
