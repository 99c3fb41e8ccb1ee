package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Gateway serves clients of etcd in the process of a node until ctx ends. Then it sends its
// clients elsewhere and lets calls finish, until the host has gone. An error stops the node.
type Gateway func(ctx context.Context, h Host) error

// Host is what a gateway needs to know of its node, and how it reaches it: as the client.Node
// of an ordinary client.
type Host struct {
	Listen    string   // host:port for clients
	Advertise []string // URLs of the gateway; none: it knows them from its clients
	Token     string   // by which the node knows the gateway
	Certs     *certs.Source
	Logger    *slog.Logger
	Gone      <-chan struct{} // closed when the node answers nothing any more

	// AllowPlain and ClientCertAuth are as in Config.
	AllowPlain, ClientCertAuth bool
	ProgressBeforeCompaction   bool // see Config.EtcdProgressBeforeCompaction

	node *Node
}

// InProcessConn implements client.Node.
func (h Host) InProcessConn() (net.Conn, error) { return h.node.clients.InProcessConn() }

// Answer implements client.Node. The node answers what its NATS server would send to it, in
// the same way: the request is judged, bounded, counted and logged as one from the bus.
func (h Host) Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error) {
	n := h.node
	op := n.service.here(m.Subject)
	if op == nil {
		return nil, nats.ErrNoResponders
	}
	r := n.newRequest(&nats.Msg{Subject: m.Subject, Reply: auth.Gateway, Header: m.Header, Data: m.Data}, op.Name)
	r.told = make(chan *nats.Msg, 1)
	if n.published().Judge != nil {
		r.from = auth.Gateway
	}
	n.take(op, r)
	select {
	case reply := <-r.told:
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-timeout:
		return nil, context.DeadlineExceeded
	case <-n.ctx.Done():
		return nil, nats.ErrDisconnected // the outcome is unknown
	}
}

// here is the operation of a request that is this node's to answer, nil if it is not.
func (s *service) here(subject string) *wire.Operation {
	if subject == api.SubjectFeedLeader {
		if s.node.consensus.role.Load().Serving {
			return wire.FeedLeader
		}
		return nil
	}
	op := wire.Find(subject)
	if op == nil || op.Leader && !s.writesHere.Load() || !op.Leader && !s.readsHere.Load() {
		return nil
	}
	return op
}

// checkGateway tells whether its port is free, before the node has begun anything.
func (c *Config) checkGateway() error {
	switch {
	case c.EtcdListen == "":
		return nil
	case c.Gateway == nil:
		return errors.New("--etcd-listen: this program has no gateway for etcd's clients: use kvorum-node")
	}
	l, err := net.Listen("tcp", c.EtcdListen)
	if err != nil {
		return fmt.Errorf("--etcd-listen: %w", err)
	}
	return l.Close()
}

// gateway is the one that runs beside the node's parts.
type gateway struct {
	end   context.CancelFunc
	ended chan struct{}
}

// startGateway starts the gateway, if one is wanted. It ends with the node's parts.
func (n *Node) startGateway() *gateway {
	ctx, cancel := context.WithCancel(n.ctx)
	g := &gateway{cancel, make(chan struct{})}
	if n.cfg.EtcdListen == "" {
		close(g.ended)
		return g
	}
	h := Host{
		Listen: n.cfg.EtcdListen, Advertise: n.cfg.EtcdAdvertise, Token: api.SecretToken(auth.Gateway, n.cfg.Secret),
		Certs: n.cfg.Certs, Logger: n.log, Gone: n.ctx.Done(), node: n,
		AllowPlain: n.cfg.AllowPlain, ClientCertAuth: n.cfg.ClientCertAuth,
		ProgressBeforeCompaction: n.cfg.EtcdProgressBeforeCompaction,
	}
	go func() {
		defer close(g.ended)
		if err := n.cfg.Gateway(ctx, h); err != nil {
			n.fail(fmt.Errorf("the gateway for etcd's clients: %w", err))
		}
	}()
	return g
}

// wait returns when the gateway has ended, or ctx, and after gatewayMax.
func (g *gateway) wait(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, gatewayMax)
	defer cancel()
	select {
	case <-g.ended:
	case <-ctx.Done():
	}
}
