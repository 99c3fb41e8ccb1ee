package etcdlimits

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
)

// Store sends the Registry's requests to the cluster.
type Store interface {
	// Identify returns the user whom a token identifies, and that user's limits. For the empty token, it returns the user as whom
	// calls without a token are made.
	Identify(ctx context.Context, token string) (*kvpb.AuthStatusResponse, error)
	Report(ctx context.Context, r *kvpb.GatewayRequest) (*kvpb.GatewayResponse, error)
}

// Registry has the clients of a gateway. Its methods may be called from any goroutine.
type Registry struct {
	id    string
	store Store

	byAddress sync.Map      // of *Conn
	revision  atomic.Uint64 // the auth revision in the response to the last report
	opened    wait.Signal

	mu      sync.Mutex
	last    uint64 // the number of the newest connection
	conns   map[uint64]*Conn
	streams map[*WatchStream]struct{}
	users   map[string]*user // by name
	tokens  map[string]*user
}

// NewRegistry returns an empty registry for the gateway with the given id.
func NewRegistry(id string, store Store) *Registry {
	return &Registry{
		id: id, store: store, opened: wait.NewSignal(),
		conns: map[uint64]*Conn{}, streams: map[*WatchStream]struct{}{}, users: map[string]*user{}, tokens: map[string]*user{},
	}
}

// Conn is the connection of a client.
type Conn struct {
	net.Conn
	registry *Registry
	number   uint64
	address  string
	opened   time.Time

	requests, refusals, received, sent atomic.Int64
	plain                              atomic.Bool           // its first byte was not that of a TLS handshake
	login                              atomic.Pointer[login] // the token that its last call presented

	// Guarded by registry.mu.
	user     *user  // nil before a call with a login, and for a proxy
	name     string // its user agent
	proxy    bool   // several users have used it, so it counts toward no user's limit
	refused  bool   // it exceeded its user's connection limit
	reported *kvpb.Usage
}

// Listen returns a listener that registers the connections of l.
func (r *Registry) Listen(l net.Listener) net.Listener { return listener{l, r} }

type listener struct {
	net.Listener
	registry *Registry
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.registry.add(c), nil
}

func (r *Registry) add(raw net.Conn) *Conn {
	c := &Conn{Conn: raw, registry: r, address: raw.RemoteAddr().String(), opened: time.Now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	c.number, r.conns[r.last] = r.last, c
	r.byAddress.Store(c.address, c)
	r.opened.Notify()
	return c
}

// find returns the connection from an address, or nil.
func (r *Registry) find(address string) *Conn {
	found, _ := r.byAddress.Load(address)
	c, _ := found.(*Conn)
	return c
}

func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.received.Add(int64(n)) == int64(n) && n > 0 {
		c.plain.Store(p[0] != mux.HandshakeRecord)
	}
	return n, err
}

func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.sent.Add(int64(n))
	return n, err
}

// Close closes the connection, which then no longer counts toward its user's limit.
func (c *Conn) Close() error {
	r := c.registry
	r.mu.Lock()
	delete(r.conns, c.number)
	r.byAddress.CompareAndDelete(c.address, c)
	c.assign(nil)
	r.mu.Unlock()
	return c.Conn.Close()
}

// assign counts the connection toward the limit of u, or of no user if u is nil. The caller holds registry.mu.
func (c *Conn) assign(u *user) {
	if c.user != nil {
		c.user.connections--
	}
	c.user = u
	if u != nil {
		u.connections++
	}
}

// Refused counts a call that failed because of a limit, a quota or a missing permission. c may be nil.
func (c *Conn) Refused() {
	if c != nil {
		c.refusals.Add(1)
	}
}
