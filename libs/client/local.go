package client

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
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
		c.node, c.givenOnly = n, true
		c.nats = append(c.nats, nats.InProcessServer(n), nats.Token(token))
	}
}

// timers bound attempts. A context for each would cost more than the node takes to parse it.
var timers = sync.Pool{New: func() any { return time.NewTimer(longestAttempt) }}

// hand hands a request to the node in this process; nats.ErrNoResponders means that it is to
// take the bus.
func (c *Client) hand(ctx context.Context, r request, patience time.Duration) (*nats.Msg, error) {
	if c.node == nil {
		return nil, nats.ErrNoResponders
	}
	timer := timers.Get().(*time.Timer)
	defer timers.Put(timer)
	timer.Reset(patience)
	defer timer.Stop()
	header := maps.Clone(r.header) // the node may still read that of an earlier attempt
	header[api.HeaderTimeout] = waitHeader(left(ctx, patience))
	return c.node.Answer(ctx, &nats.Msg{Subject: r.subject, Header: header, Data: r.body}, timer.C)
}

// RequestMsgWithContext sends a message once and waits for its answer, as nats.Conn does,
// but under the client's SubjectPrefix.
func (c *Client) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if c.node != nil {
		if reply, err := c.node.Answer(ctx, m, nil); !errors.Is(err, nats.ErrNoResponders) {
			return reply, err
		}
	}
	return c.requestMsg(ctx, m)
}
