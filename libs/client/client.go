package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/failover"
)

// DefaultTimeout bounds a call whose context has no deadline.
const DefaultTimeout = 10 * time.Second

// Client talks to one Kvorum cluster over one NATS connection.
type Client struct {
	sender     [1]string // see nameSender
	senderOnce sync.Once
	watchLimit watchLimit

	nc      *nats.Conn
	owned   bool
	timeout time.Duration
	link    *link
	reads   *lane
	writes  *lane
	large   *fair.Gate // see awaitTurn
	silence *silence   // nil: nobody wants to know
	node    Node       // nil: it is in another process
	prefix  subjectPrefix
	values  *fair.Gate // see awaitValueTurn

	listening sync.Mutex
	listener  *listener // of the watches; nil while there are none
	hear      sync.Once
}

// Option configures a Client.
type Option func(*config)

type config struct {
	timeout time.Duration
	silence *silence
	nats    []nats.Option
	meter   meter
	prefix  subjectPrefix
	// givenOnly: the members' addresses are not used.
	givenOnly bool
	node      Node              // see Inside
	failover  *failover.Monitor // nil: the connection is not moved off a partitioned node
}

// Timeout bounds every call whose context has no deadline; DefaultTimeout if it
// is not given.
func Timeout(d time.Duration) Option { return func(c *config) { c.timeout = d } }

// NATS adds options for the connection that Connect makes: credentials, TLS,
// names. New ignores them.
func NATS(opts ...nats.Option) Option {
	return func(c *config) { c.nats = append(c.nats, opts...) }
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
	if cfg.prefix.err != nil {
		return nil, cfg.prefix.err
	}
	at, err := parseServers(urls)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, withCause(api.Errorf(api.KindUnavailable, "not connected to %s", at.shown), ctx)
	}
	trying, cancel := withDeadline(ctx, cfg.timeout)
	defer cancel()
	natsOptions := append([]nats.Option{
		nats.Name("kvorum client " + api.SelfFailover),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(100 * time.Millisecond),
		nats.ReconnectJitter(100*time.Millisecond, 100*time.Millisecond),
		// A request is repeated anyway: nothing should wait for a connection
		// and then be sent twice.
		nats.ReconnectBufSize(-1),
		// What a hung server does not take must not hold up everything else.
		nats.FlusherTimeout(time.Second),
		nats.ReconnectOnFlusherError(),
		// Servers end connections when users change, and one that lags may refuse what
		// the others accept.
		nats.IgnoreAuthErrorAbort(),
		// Messages that a watch lost come back as history.
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}, cfg.nats...)
	metered := append(slices.Clone(natsOptions), cfg.meter.count)
	direct := cfg.prefix.text == "" // with a prefix, the servers are a hub's
	if cfg.node == nil && direct {
		cfg.failover = failover.New()
		metered = append(metered, cfg.failover.Option)
	}
	cause := errSilent // the last one known
	for pause := newBackoff(); ; {
		nc, err := connectNATS(ctx, at.urls, metered)
		if err == nil {
			c := newClient(nc, cfg, true)
			if cfg.failover != nil && nc.Opts.AllowReconnect {
				go cfg.failover.Run(c.link.closed, nc, func(url string) (*nats.Conn, error) { return c.visit(url, natsOptions) })
			}
			if !cfg.givenOnly && direct {
				go c.follow(natsOptions)
			}
			return c, nil
		}
		if refusesLogin(err) {
			return nil, errLogin(at, cfg.nats)
		}
		if e := errConnectionLimit(err, at.shown); e != nil {
			if !pause.sleepAfter(trying, &failure{err: e}) {
				return nil, withCause(e, trying)
			}
			continue
		}
		if errors.Is(err, nats.ErrNoServers) { // what nats.go makes of it
			err = errRefused
		}
		if err != errSilent {
			cause = err
		}
		if untrusted(err) || lacksCertificate(err) || !pause.sleep(trying, noLeaderPause) {
			return nil, withCause(api.Errorf(api.KindUnavailable,
				"cannot connect to %s: %v: %s", at.shown, at.explain(cause), connectAdvice(cause)), trying)
		}
	}
}

var (
	errRefused = errors.New("connection refused")
	errSilent  = errors.New("no answer")
)

// connectNATS is nats.Connect, but ends with ctx: servers that hang hold the former up for
// seconds each.
func connectNATS(ctx context.Context, urls string, opts []nats.Option) (*nats.Conn, error) {
	type result struct {
		nc  *nats.Conn
		err error
	}
	results := make(chan result)
	go func() {
		nc, err := nats.Connect(urls, opts...)
		select {
		case results <- result{nc, err}:
		case <-ctx.Done():
			if err == nil {
				nc.Close()
			}
		}
	}()
	select {
	case r := <-results:
		return r.nc, r.err
	case <-ctx.Done():
		return nil, errSilent
	}
}

// New uses a connection that the caller made and will close. Requests that are
// in flight when it breaks are repeated at once if it has
// nats.ReconnectBufSize(-1), as Connect's have. If it logs in as a user, give it
// nats.IgnoreAuthErrorAbort: otherwise it may be closed for good when users change.
//
// A server that hangs is left only when nc notices it, by nats.PingInterval. A partitioned
// node is left when it disconnects nc.
func New(nc *nats.Conn, opts ...Option) *Client { return newClient(nc, configOf(opts), false) }

func newClient(nc *nats.Conn, cfg *config, owned bool) *Client {
	c := &Client{nc: nc, owned: owned, timeout: cfg.timeout, silence: cfg.silence, node: cfg.node, prefix: cfg.prefix, link: newLink(nc, owned && cfg.node == nil, &cfg.meter, cfg.failover)}
	c.large = fair.NewGate(largeFits)
	c.values = fair.NewGate(valuesFit)
	c.reads, c.writes = newLane(c, api.SubjectBatch), newLane(c, api.SubjectBatchLeader)
	return c
}

func (c *Client) laneOf(r request) *lane {
	if r.write {
		return c.writes
	}
	return c.reads
}

func configOf(opts []Option) *config {
	cfg := &config{timeout: DefaultTimeout}
	for _, o := range opts {
		o(cfg)
	}
	return cfg
}

// Close ends the client and, if Connect made it, the connection. Watches end
// with ErrUnavailable.
func (c *Client) Close() {
	c.link.close()
	if c.owned {
		c.nc.Close()
	}
}

// Conn is the connection in use.
func (c *Client) Conn() *nats.Conn { return c.nc }

// withDeadline gives ctx a deadline where it has none.
func withDeadline(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// withCause makes err match the error of a context that ended as well.
func withCause(err *api.Error, ctx context.Context) error {
	if ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ctx.Err())
}
