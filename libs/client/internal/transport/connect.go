package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// If no server answers in time, the next round of connection attempts assumes a longer round-trip time, within these bounds.
const (
	assumedRoundTrip    = 250 * time.Millisecond
	assumedRoundTripMax = 4 * time.Second
)

func (cfg Config) options() []nats.Option {
	return append([]nats.Option{
		nats.Name("kvorum client " + api.SelfFailover),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(100 * time.Millisecond),
		nats.ReconnectJitter(100*time.Millisecond, 100*time.Millisecond),
		// No reconnect buffer: the client retries requests itself, so a buffered request would be sent twice.
		nats.ReconnectBufSize(-1),
		// The write timeout matters only for a node in this process, and for a TLS connection from the caller's own dialer (see
		// socket.bypassed). Other connections are wrapped in a socket, whose writes do not block.
		nats.FlusherTimeout(time.Second),
		nats.ReconnectOnFlusherError(),
		// Keep reconnecting after a refused login. Servers close connections when users change, and a lagging server may refuse a
		// login that the others accept.
		nats.IgnoreAuthErrorAbort(),
		// Ignore asynchronous errors such as slow consumer: a watch fetches lost messages from the history.
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}, cfg.NATS...)
}

// Connect implements client.Connect.
func Connect(ctx context.Context, urls string, cfg Config) (*Conn, error) {
	if cfg.Prefix.Err != nil {
		return nil, cfg.Prefix.Err
	}
	at, err := parseServers(urls)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, WithCause(api.Errorf(api.KindUnavailable, "not connected to %s", at.shown), ctx)
	}
	trying := ctx
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		trying, cancel = context.WithTimeout(ctx, cfg.Timeout)
		defer cancel()
	}
	cause := errSilent // the last known cause of failure
	pauses := wait.Backoff{First: retry.FirstPause, Max: retry.NoLeaderPause}
	roundTrips := wait.Backoff{First: assumedRoundTrip, Max: assumedRoundTripMax}
	for roundTrip := time.Duration(0); ; {
		c, err := connectOnce(ctx, at.urls, cfg, roundTrip, false)
		if err == nil {
			return c, nil
		}
		if err == errNotClientPort {
			return nil, api.Errorf(api.KindUnavailable, "cannot connect to %s: %v", at.shown, err)
		}
		if refusesLogin(err) {
			return nil, errLogin(at, cfg.NATS)
		}
		if e := errProtected(err); e != nil {
			return nil, e
		}
		if e := errConnectionLimit(err, at.shown); e != nil {
			pause := e.RetryAfter + Jittered(e.RetryAfter/4)
			if end, _ := trying.Deadline(); time.Until(end) < pause+retry.Quick || !wait.Sleep(trying, pause) {
				return nil, WithCause(e, trying)
			}
			continue
		}
		if os.IsTimeout(err) {
			roundTrip = roundTrips.Next()
		}
		if errors.Is(err, nats.ErrNoServers) { // how nats.go reports refused connections
			err = errRefused
		}
		if err != errSilent {
			cause = err
		}
		refused := untrusted(err) || lacksCertificate(err)
		if cfg.AllowOffline && !refused && !errors.Is(ctx.Err(), context.Canceled) {
			return connectOnce(context.WithoutCancel(ctx), at.urls, cfg, roundTrip, true)
		}
		if refused || !wait.Sleep(trying, Jittered(pauses.Next())) {
			return nil, WithCause(api.Errorf(api.KindUnavailable,
				"cannot connect to %s: %v: %s", at.shown, at.explain(cause), connectAdvice(cause)), trying)
		}
	}
}

var (
	errRefused = errors.New("connection refused")
	errSilent  = errors.New("no answer")

	errNotClientPort = errors.New("that is a port for connections between servers: use the address in the node's --listen, whose default port is 4222")
)

// connectNATS is like o.Connect, but returns when ctx ends. o.Connect alone blocks for seconds on a server that hangs.
func connectNATS(ctx context.Context, o nats.Options) (*nats.Conn, error) {
	type result struct {
		nc  *nats.Conn
		err error
	}
	results := make(chan result)
	go func() {
		nc, err := o.Connect()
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

// connectOnce tries each server once. With background, it tries none, and leaves connecting to the reconnection of nats.go.
func connectOnce(ctx context.Context, urls string, cfg Config, roundTrip time.Duration, background bool) (*Conn, error) {
	options := cfg.options()
	if background {
		options = append(options, nats.RetryOnFailedConnect(true))
	}
	direct := cfg.Prefix.Text == "" // with a subject prefix, the servers belong to a NATS hub and are not nodes
	var d *dialer
	var monitor *failoverMonitor
	if cfg.Node == nil {
		d = newDialer(roundTrip, "")
		d.suspended.Store(background)
		options = append(options, d.install)
		if direct {
			monitor = newFailoverMonitor()
			options = append(options, monitor.Option)
		}
	}
	o, err := applyOptions(urls, options)
	if err != nil {
		return nil, err
	}
	connect := connectNATS
	if d != nil && len(o.Servers) > 0 && o.Url == "" && o.InProcessServer == nil && !o.RetryOnFailedConnect {
		connect = d.connect
	}
	nc, err := connect(ctx, o)
	if err != nil {
		return nil, err
	}
	if d != nil {
		d.connected.Store(!background)
		d.suspended.Store(false)
	}
	c := newConn(newLink(nc, d, monitor), cfg)
	c.startedOffline = background
	if monitor != nil && nc.Opts.AllowReconnect {
		go monitor.Run(c.closed, nc, c.visit)
	}
	if !cfg.GivenOnly && direct {
		go c.follow()
	}
	return c, nil
}

// applyOptions returns the options with which nats.Connect would connect.
func applyOptions(urls string, options []nats.Option) (nats.Options, error) {
	o := nats.GetDefaultOptions()
	for server := range strings.SplitSeq(urls, ",") {
		if server = strings.TrimSpace(server); server != "" {
			o.Servers = append(o.Servers, server)
		}
	}
	for _, set := range options {
		if set == nil {
			continue
		}
		if err := set(&o); err != nil {
			return o, err
		}
	}
	return o, nil
}

// Jittered returns a random duration from d/2 to d, so that clients that failed together do not return together.
func Jittered(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
