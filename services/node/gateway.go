package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api"
)

// gatewayMax is how long a stopping node waits for the calls of etcd clients.
const gatewayMax = 3 * time.Second

// minProgressInterval is etcd's lower bound of --watch-progress-notify-interval.
const minProgressInterval = 100 * time.Millisecond

// Gateway serves etcd's API in the node's process until ctx ends. Then it tells its clients to connect to another node, and lets
// the calls in progress finish until Host.Gone is closed. If Gateway returns an error, the node stops.
type Gateway func(ctx context.Context, h Host) error

// Host holds the settings of the etcd gateway. It also implements client.Node, through which the gateway reaches the node in the
// same process.
type Host struct {
	Listen    string   // host:port for clients
	Advertise []string // the gateway's URLs; if empty, the gateway learns them from its clients
	Token     string   // authenticates the gateway
	Certs     *certs.Source
	Logger    *slog.Logger
	Gone      <-chan struct{} // closed when the node stops answering

	// AllowPlain, AllowAnonymous and ClientCertAuth are as in Config.
	AllowAnonymous             bool
	AllowPlain, ClientCertAuth bool
	ProgressBeforeCompaction   bool          // see Config.EtcdProgressBeforeCompaction
	ProgressInterval           time.Duration // see Config.EtcdProgressInterval
	MaxRequestBytes            int           // as in Config
	ElectionTimeout            time.Duration // as in Config
	// Monitor is the node's registry of metrics. It already has the metrics of an etcd member, and the gateway adds the metrics
	// of its gRPC calls.
	Monitor *monitor.Monitor

	node *Node
}

// InProcessConn implements client.Node.
func (h Host) InProcessConn() (net.Conn, error) { return h.node.clients.InProcessConn() }

// Answer implements client.Node. It answers a request by a function call, if the NATS server would deliver that request to this
// node.
func (h Host) Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error) {
	return h.node.server.ServeLocal(ctx, m, timeout)
}

// Partitioned reports whether the node has no usable leader while other nodes may have one.
func (h Host) Partitioned() bool { return h.node.reporter.Partitioned() }

// etcdURLs returns the URLs of the etcd gateway. at is the gateway's advertised address, which may be empty.
func (c *Config) etcdURLs(at string) []string {
	switch {
	case len(c.EtcdAdvertise) > 0 && c.EtcdListen != "":
		return c.EtcdAdvertise
	case at == "":
		return nil
	case c.Certs != nil:
		return []string{"https://" + at}
	}
	return []string{"http://" + at}
}

// checkGateway fails early if the gateway's port is in use.
func (c *Config) checkGateway() error {
	switch {
	case c.EtcdListen == "":
		return nil
	case c.Gateway == nil:
		return errors.New("--etcd-listen: this program does not include the etcd gateway: use kvorum-node")
	}
	l, err := net.Listen("tcp", c.EtcdListen)
	if err != nil {
		return fmt.Errorf("--etcd-listen: %w", err)
	}
	return l.Close()
}

// gateway is a running Gateway.
type gateway struct {
	end   context.CancelFunc
	ended chan struct{}
}

// startGateway starts the etcd gateway, if one is configured. The gateway stops when the node stops.
func (n *Node) startGateway(m *monitor.Monitor) *gateway {
	ctx, cancel := context.WithCancel(n.ctx)
	g := &gateway{cancel, make(chan struct{})}
	if n.cfg.EtcdListen == "" {
		close(g.ended)
		return g
	}
	h := Host{
		Listen: n.cfg.EtcdListen, Advertise: n.cfg.EtcdAdvertise, Token: api.SecretToken(auth.Gateway, n.cfg.Secret),
		Certs: n.cfg.Certs, Logger: n.cfg.Logger, Gone: n.ctx.Done(), node: n,
		AllowPlain: n.cfg.AllowPlain, ClientCertAuth: n.cfg.ClientCertAuth, AllowAnonymous: n.cfg.AllowAnonymous,
		ProgressBeforeCompaction: n.cfg.EtcdProgressBeforeCompaction, ProgressInterval: n.cfg.EtcdProgressInterval,
		MaxRequestBytes: n.cfg.MaxRequestBytes, ElectionTimeout: n.cfg.ElectionTimeout, Monitor: m,
	}
	go func() {
		defer close(g.ended)
		if err := n.cfg.Gateway(ctx, h); err != nil {
			n.fail(fmt.Errorf("etcd gateway: %w", err))
		}
	}()
	return g
}

// wait returns when the gateway or ctx has ended, or after gatewayMax.
func (g *gateway) wait(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, gatewayMax)
	defer cancel()
	select {
	case <-g.ended:
	case <-ctx.Done():
	}
}
