package client

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client/internal/transport"
)

// DefaultTimeout bounds a call whose context has no deadline. The time in which the connection is
// busy with a transfer does not count, so a large value arrives over a slow line.
const DefaultTimeout = 10 * time.Second

// Client talks to one Kvorum cluster over one NATS connection. It opens a second one for lease
// renewals while large messages hold those up.
type Client struct {
	conn       *transport.Conn
	nc         *nats.Conn
	owned      bool
	timeout    time.Duration
	silence    *silence // nil: nobody wants to know
	prefix     transport.Prefix
	watchLimit watchLimit

	listening sync.Mutex
	listener  *listener // of the watches; nil while there are none
	hear      sync.Once
}

// Option configures a Client.
type Option func(*config)

type config struct {
	transport.Config
	silence *silence
}

// Timeout bounds every call whose context has no deadline, and each page of a long read. Unlike
// DefaultTimeout, it also ends a transfer that makes progress.
func Timeout(d time.Duration) Option { return func(c *config) { c.Timeout, c.Exact = d, true } }

// GivenServersOnly has the client connect to no other servers than those that Connect was
// given.
func GivenServersOnly() Option { return func(c *config) { c.GivenOnly = true } }

// AllowOffline lets Connect return a client although no server answers, so that a view can open from its CacheFile. Connect tries
// each server once, and the client then keeps trying in the background. A refused login or certificate still fails Connect.
func AllowOffline() Option { return func(c *config) { c.AllowOffline = true } }

// NATS adds options for the connection that Connect makes: credentials, TLS,
// names. New ignores them.
//
// On a slow line, use nats.Secure rather than a dialer that returns a *tls.Conn. The client cannot
// count the bytes of such a connection, and leaves it if one message takes more than about a second.
func NATS(opts ...nats.Option) Option {
	return func(c *config) { c.NATS = append(c.NATS, opts...) }
}

// Connect connects to the NATS servers in urls, separated by commas; any one of
// them will do, and the connection moves to another when its server dies or
// hangs. It fails with ErrUnavailable if none answers before ctx ends, and at once if the
// client does not accept the certificate of one; with ErrLoginFailed or ErrUnauthenticated if
// one does not accept who the client is.
//
// To log in, put a user's name and password into an address, nats://NAME:PASSWORD@HOST, which
// also holds for the other servers, or use NATS with one of nats.UserInfo, nats.Token (see
// Client.Token), nats.NkeyOptionFromSeed and nats.ClientCert.
//
// The client asks from time to time who the members of the cluster are. When it has to move,
// it tries the given servers first, and behind them the members that tell their address, if
// that could be reached from here. So it goes on when the given ones have been replaced.
// A client of another NATS server, such as a leaf node, never logs in at the members.
//
// If its node is partitioned from the cluster, the client moves to one of those servers that
// has a leader. If none has, it stays, and serializable reads keep working. If you set nats.Name,
// end the name with api.SelfFailover: otherwise a partitioned node also disconnects the client.
func Connect(ctx context.Context, urls string, opts ...Option) (*Client, error) {
	cfg := configOf(opts)
	conn, err := transport.Connect(ctx, urls, cfg.Config)
	if err != nil {
		return nil, err
	}
	return newClient(conn, cfg, true), nil
}

// New uses a connection that the caller made and will close. Requests that are
// in flight when it breaks are repeated at once if it has
// nats.ReconnectBufSize(-1), as Connect's have; writes never use that buffer.
// If it logs in as a user, give it nats.IgnoreAuthErrorAbort: otherwise it may be closed
// for good when users change.
//
// A server that hangs is left only when nc notices it, by nats.PingInterval. A partitioned
// node is left when it disconnects nc. The client cannot count the bytes on nc, so DefaultTimeout is
// exact, pages do not shrink, and renewals get no second connection: use Connect on a slow line.
func New(nc *nats.Conn, opts ...Option) *Client {
	cfg := configOf(opts)
	return newClient(transport.New(nc, cfg.Config), cfg, false)
}

func newClient(conn *transport.Conn, cfg *config, owned bool) *Client {
	return &Client{conn: conn, nc: conn.NATS(), owned: owned, timeout: cfg.Timeout, silence: cfg.silence, prefix: cfg.Prefix}
}

func configOf(opts []Option) *config {
	cfg := &config{Config: transport.Config{Timeout: DefaultTimeout}}
	for _, o := range opts {
		o(cfg)
	}
	return cfg
}

// Close ends the client and, if Connect made it, the connection. Watches end
// with ErrUnavailable.
func (c *Client) Close() {
	c.conn.Close()
	if c.owned {
		c.nc.Close()
	}
}

// Conn is the connection in use.
func (c *Client) Conn() *nats.Conn { return c.nc }

// loginGrace is how long servers may refuse the login before watches and views end. A server that lags
// may refuse what the next accepts, and a callback may soon use a rotated password or key.
func (c *Client) loginGrace() time.Duration {
	if c.nc.Opts.UserInfo != nil || c.nc.Opts.TokenHandler != nil || c.nc.Opts.SignatureCB != nil {
		return 30 * time.Second
	}
	return 5 * time.Second
}
