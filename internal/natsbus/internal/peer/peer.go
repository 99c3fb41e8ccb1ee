package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/bus"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/protocol/timing"
)

// These are the NATS accounts of the peer bus: one for Raft's small messages, one for snapshots and log entries, and one for
// forwarded requests. Each account has its own route connection to each peer. A server refuses a connection for an account that
// it does not know, so all releases must have the same accounts.
const (
	accountRaft     = "RAFT"
	accountSnapshot = "SNAP"
	accountForward  = "FWD"
)

// Subjects of the peer bus; each is followed by the id of the node it is for.
const (
	subjectFrame    = "frame."
	subjectProbe    = "probe."
	subjectForward  = "forward."
	subjectSnapshot = "snapshot."
)

// Config says how a node joins the peer bus.
type Config struct {
	NodeID, ClusterID uint64
	Name              string          // unique in the cluster
	Listen            string          // host:port for routes; port 0 is an ephemeral one
	Peers             map[uint64]Peer // the members to begin with, as for SetMembers
	Secret            string          // the cluster's secret; required
	SecondarySecret   string          // as in natsbus.ClientConfig
	RouteTLS          *tls.Config     `json:"-"` // as in natsbus.ClientConfig
	Logger            *slog.Logger    `json:"-"` // nil discards
	// ElectionTimeout scales the timeouts that decide whether a peer is reachable; 0 is the default.
	ElectionTimeout time.Duration
	// Cluster, if not nil, provides this node's identity, by which the nodes of other clusters are kept off the bus. If the
	// identity changes, the next SetMembers announces it.
	Cluster identity.Source `json:"-"`
}

func (c *Config) timing() timing.Scale { return timing.Scale(c.ElectionTimeout) }

// Bus is a node's connection to the other nodes. It implements
// bus.Transport. All methods may be called from any goroutine.
type Bus struct {
	cfg     Config
	handler bus.Handler
	server  *embedded.Server
	start   time.Time
	dropped atomic.Uint64

	changing sync.Mutex // held while the members change
	mu       sync.Mutex // never held during a call of the NATS server, whose logger takes it under the server's locks
	peers    map[uint64]*peer
	removed  map[uint64]bool
	expelled chan struct{} // see Removed
	expel    sync.Once

	raft, snap, fwd *nats.Conn

	forward       atomic.Pointer[func(*nats.Msg)]
	snapshot      atomic.Pointer[SnapshotHandler]
	snapshotIn    atomic.Bool   // a snapshot is being received
	snapshotIdle  time.Duration // SnapshotIdle, shorter in tests
	snapshotStall time.Duration // also shorter in tests
	ctx           context.Context
	cancel        context.CancelFunc
	wg            sync.WaitGroup
	closing       sync.Once
	closingLock   sync.Mutex   // orders wg.Add with closing
	handling      sync.RWMutex // read-locked while the handler runs
}

var _ bus.Transport = (*Bus)(nil)

// Start joins the peer bus. It keeps trying to connect to peers that are not up yet. If it cannot listen, it fails within
// seconds, with the address in the error. The handler may be called before Start returns, and is not called after Close has
// returned. ctx bounds only the start.
func Start(ctx context.Context, cfg Config, h bus.Handler) (*Bus, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b := &Bus{cfg: cfg, handler: h, peers: map[uint64]*peer{}, expelled: make(chan struct{}), start: time.Now()}
	b.snapshotIdle, b.snapshotStall = cfg.timing().SnapshotIdle(), cfg.timing().SnapshotStall()
	b.ctx, b.cancel = context.WithCancel(context.Background())
	password := embedded.NewPassword()
	opts, err := b.options(password)
	if err == nil {
		err = embedded.CheckFree("peer bus", cfg.Listen)
	}
	if err == nil {
		b.server, err = embedded.Start(opts, b.addresses(cfg.Peers), embedded.NewLog(cfg.Logger, b.routeClosed), password, &embedded.Guard{Source: cfg.Cluster, OnlyNodes: true})
	}
	if err != nil {
		b.cancel()
		return nil, fmt.Errorf("start the peer bus: %w", err)
	}
	if err := b.connect(); err != nil {
		b.Close()
		return nil, fmt.Errorf("start the peer bus: %w", err)
	}
	b.adopt(cfg.Peers, nil)
	return b, nil
}

// options returns the options of the embedded server, without its routes. password is the password of the internal users.
func (b *Bus) options(password string) (*server.Options, error) {
	if b.cfg.Secret == "" {
		return nil, embedded.ErrNoSecret
	}
	host, port, err := embedded.SplitListen(b.cfg.Listen)
	if err != nil {
		return nil, err
	}
	opts := &server.Options{
		ServerName: b.cfg.Name,
		Host:       "127.0.0.1", Port: server.RANDOM_PORT,
		MaxPayload: peerPayloadBytesMax, MaxPending: pendingBytes,
		NoSystemAccount: true, // the system account is not used, and would need a route connection of its own
		Cluster: server.ClusterOpts{
			Name: peerClusterName(b.cfg.ClusterID),
			Host: host, Port: port,
			Username: embedded.RouteUser, Password: embedded.RoutePassword("peer", b.cfg.Secret),
			TLSConfig:   b.cfg.RouteTLS,
			NoAdvertise: true, PoolSize: 1, PinnedAccounts: []string{accountRaft, accountSnapshot},
		},
	}
	embedded.SetTimeouts(opts, b.cfg.timing(), 1)
	opts.CustomRouterAuthentication = &embedded.RouteAuth{Bus: "peer", Primary: b.cfg.Secret, Secondary: b.cfg.SecondarySecret}
	for _, name := range []string{accountRaft, accountSnapshot, accountForward} {
		acc := server.NewAccount(name)
		opts.Accounts = append(opts.Accounts, acc)
		opts.Users = append(opts.Users, embedded.InternalUser(name, password, acc))
	}
	return opts, nil
}

// peerClusterName returns the NATS cluster name of a peer bus.
func peerClusterName(cluster uint64) string { return fmt.Sprintf("kvorum-%016x", cluster) }

// connect opens an in-process connection for each account, and subscribes to this node's subjects.
func (b *Bus) connect() error {
	for user, nc := range map[string]**nats.Conn{accountRaft: &b.raft, accountSnapshot: &b.snap, accountForward: &b.fwd} {
		var err error
		if *nc, err = b.server.Connect(user, b.cfg.Name); err != nil {
			return err
		}
	}
	me := fmt.Sprint(b.cfg.NodeID)
	for _, s := range []struct {
		nc      *nats.Conn
		subject string
		handle  nats.MsgHandler
	}{
		{b.raft, subjectFrame + me, b.receive},
		{b.raft, subjectProbe + me, b.answerProbe},
		{b.snap, subjectProbe + me, b.answerProbe},
		{b.snap, subjectFrame + me, b.receive},
		{b.snap, subjectSnapshot + me, b.openSnapshot},
		{b.fwd, subjectForward + me + ".>", b.receiveForward},
	} {
		sub, err := s.nc.Subscribe(s.subject, s.handle)
		if err == nil {
			err = sub.SetPendingLimits(pendingMessages, pendingBytes)
		}
		if err != nil {
			return fmt.Errorf("subscribe to %s: %w", s.subject, err)
		}
	}
	return nil
}

// receive handles a frame from the network. It drops the frame if it is damaged, is for another cluster or node, or comes from a
// removed node.
func (b *Bus) receive(m *nats.Msg) {
	a, msgs, err := decodeFrame(m.Data)
	var p *peer
	if err == nil && a.cluster == b.cfg.ClusterID && a.target == b.cfg.NodeID {
		p = b.sender(a.sender)
	}
	if p == nil {
		if b.dropped.Add(1) == 1 {
			b.server.Log.Warn("dropped a frame; further drops are not logged", "cluster", a.cluster,
				"sender", a.sender, "target", a.target, "error", err)
		}
		return
	}
	b.hear(p)
	p.link.received.Add(uint64(len(m.Data)))
	b.handling.RLock()
	defer b.handling.RUnlock()
	if b.ctx.Err() == nil {
		b.handler.Receive(a.sender, msgs)
	}
}

// Dropped returns the number of frames of Raft messages that were refused so far, because they were damaged, from another
// cluster, for another node or from a removed node.
func (b *Bus) Dropped() uint64 { return b.dropped.Load() }

// Address is where the peer bus listens for routes, host:port.
func (b *Bus) Address() string { return b.server.NATS.ClusterAddr().String() }

// Close leaves the peer bus. It returns within StopWithin, even if the server or the handler hangs. The handler must not call
// Close.
func (b *Bus) Close() {
	b.closing.Do(func() {
		b.closingLock.Lock()
		b.cancel()
		b.closingLock.Unlock()
		closed := embedded.Within(embedded.StopWithin, func() {
			for _, nc := range []*nats.Conn{b.raft, b.snap, b.fwd} {
				if nc != nil {
					nc.Close()
				}
			}
			b.changing.Lock() // waits for SetMembers
			b.server.Stop()
			b.changing.Unlock()
			b.wg.Wait()
			b.handling.Lock() // waits for the handler
			b.handling.Unlock()
		})
		if !closed {
			b.server.Log.Error("peer bus: timed out waiting for the server or a handler to stop", "waited", embedded.StopWithin)
		}
	})
}

// goroutine runs f unless the bus is closing; Close waits for it.
func (b *Bus) goroutine(f func()) error {
	b.closingLock.Lock()
	defer b.closingLock.Unlock()
	if b.ctx.Err() != nil {
		return errClosed
	}
	b.wg.Go(f)
	return nil
}

var errClosed = errors.New("natsbus: the peer bus is closed")

// Load returns the load of the peer bus's NATS server.
func (b *Bus) Load() embedded.Load { return b.server.Load() }
