package embedded

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/protocol/timing"
)

// RouteUser is the user name of every route; the password is made from the
// cluster's secret.
const RouteUser = "route"

// RoutePassword derives a route's password from the cluster secret. The two buses get different passwords, so the password of the
// client bus does not open the peer bus. The result is in hex, so nats-server never mistakes it for a bcrypt hash.
func RoutePassword(bus, secret string) string {
	sum := sha256.Sum256([]byte("kvorum " + bus + " route\x00" + secret))
	return hex.EncodeToString(sum[:])
}

// SplitListen splits a listen address into host and port. It converts port 0 to nats-server's value for an ephemeral port.
func SplitListen(listen string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(listen)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil {
		return "", 0, fmt.Errorf("listen address %q: want HOST:PORT: %w", listen, err)
	}
	return host, cmp.Or(port, server.RANDOM_PORT), nil
}

// CheckFree fails if it cannot listen on an address. nats-server would report that only in its log.
func CheckFree(what, listen string) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return fmt.Errorf("%s: cannot listen on %s (port in use?): %w", what, listen, err)
	}
	return l.Close()
}

// SetTimeouts sets the timeouts of routes, and of the handshakes at all listeners. pings is the number of consecutive unanswered
// pings after which a route closes. The timeout for establishing a route's TCP connection is fixed at one second in nats-server.
func SetTimeouts(opts *server.Options, scale timing.Scale, pings int) {
	seconds := scale.Handshake().Seconds()
	opts.TLSTimeout, opts.AuthTimeout = seconds, seconds
	opts.Cluster.TLSTimeout, opts.Cluster.AuthTimeout = seconds, seconds
	opts.LeafNode.TLSTimeout, opts.LeafNode.AuthTimeout = seconds, seconds
	opts.DisableShortFirstPing = true // an early PING would overtake the reply to a slow login, which nats.go treats as an error
	opts.Websocket.HandshakeTimeout = scale.Handshake()
	opts.Cluster.PingInterval, opts.Cluster.MaxPingsOut = scale.RoutePing()/time.Duration(pings), pings
	opts.Cluster.WriteDeadline = scale.RouteWrite()
}

// Server is a running embedded NATS server.
type Server struct {
	NATS     *server.Server
	Log      *slog.Logger
	Password string // the password of the internal users
	Guard    *Guard
	routes   routes
}

// Authenticator is a custom authentication of clients that needs its server.
type Authenticator interface {
	server.Authentication
	// SetServer is called before the server listens.
	SetServer(*server.Server)
}

// Start runs a server with routes to the addresses and returns when it listens.
func Start(opts *server.Options, addresses []string, log *Log, password string, guard *Guard) (*Server, error) {
	warnings, err := natsx.Verify()
	if err != nil {
		return nil, err
	}
	e := &Server{Log: log.log, Password: password, Guard: guard}
	guard.server = e
	if guard.Source != nil {
		log.routeRegistered = guard.registered
		log.otherClusterName = func() { guard.otherNames.Add(1) }
	}
	if err := e.Prepare(opts, addresses); err != nil {
		return nil, err
	}
	srv, err := server.NewServer(opts)
	if err != nil {
		return nil, fmt.Errorf("embedded NATS server %s: %w", opts.ServerName, err)
	}
	natsx.SetLogger(srv, log)
	e.NATS = srv
	if l, ok := opts.CustomClientAuthentication.(Authenticator); ok {
		l.SetServer(srv)                   // the authenticator is called as soon as the server listens
		for _, warning := range warnings { // the warnings concern only client connections
			e.Log.Warn(warning)
		}
	}
	if a, ok := opts.CustomRouterAuthentication.(*RouteAuth); ok {
		a.srv, a.guard, a.log = srv, guard, log // a reload keeps this RouteAuth
	}
	started := make(chan struct{})
	go func() {
		defer close(started)
		srv.Start()
	}()
	if err := waitListening(srv, log, started); err != nil {
		e.Stop()
		return nil, fmt.Errorf("embedded NATS server %s (clients %s:%d, routes %s:%d): %w",
			opts.ServerName, opts.Host, opts.Port, opts.Cluster.Host, opts.Cluster.Port, err)
	}
	go e.keepBusyRoutes()
	if guard.Source != nil {
		go guard.run()
	}
	if c := opts.Cluster.TLSConfig; c != nil && c.VerifyConnection != nil {
		go e.reverifyRoutes(c.VerifyConnection)
	}
	return e, nil
}

func waitListening(srv *server.Server, log *Log, started <-chan struct{}) error {
	deadline := time.After(StartWithin)
	poll := time.Tick(2 * time.Millisecond)
	for {
		select {
		case err := <-log.fatal:
			return err
		case <-deadline:
			return fmt.Errorf("not listening after %v", StartWithin)
		case <-poll:
		}
		select {
		case <-started:
			if srv.Addr() != nil && srv.ClusterAddr() != nil {
				return nil
			}
		default:
		}
	}
}

// Stop shuts the server down. It returns after StopWithin, even if the shutdown is still in progress.
func (e *Server) Stop() {
	stopped := Within(StopWithin, func() {
		e.NATS.Shutdown()
		e.NATS.WaitForShutdown()
	})
	if !stopped {
		e.Log.Error("timed out waiting for the embedded NATS server to stop", "server", e.NATS.Name(), "waited", StopWithin)
	}
}

// Within runs f and waits at most d for it to return. It returns false if f is still running.
func Within(d time.Duration, f func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return true
	case <-time.After(d):
		return false
	}
}

// Connect opens a connection inside the process as one of the internal users.
func (e *Server) Connect(user, name string) (*nats.Conn, error) {
	nc, err := nats.Connect("",
		nats.InProcessServer(strictHeaders{e.NATS}),
		nats.UserInfo(user, e.Password),
		nats.Name(name),
		nats.Timeout(ConnectWithin),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(20*time.Millisecond),
		nats.ReconnectJitter(0, 0),
		nats.ReconnectBufSize(-1),
		nats.IgnoreDiscoveredServers(),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			subject := ""
			if sub != nil {
				subject = sub.Subject
			}
			e.Log.Warn("bus connection error", "connection", name, "subject", subject, "error", err)
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("connect to the embedded NATS server as %s: %w", user, err)
	}
	return nc, nil
}

// InternalUser returns a user that only in-process connections can log in as.
func InternalUser(name, password string, acc *server.Account) *server.User {
	return &server.User{
		Username: name, Password: password, Account: acc,
		AllowedConnectionTypes: map[string]struct{}{jwt.ConnectionTypeInProcess: {}},
	}
}

// NewPassword returns a random password for the internal users.
func NewPassword() string { return rand.Text() }

// ErrNoSecret refuses to start a bus without a cluster secret.
var ErrNoSecret = errors.New("the cluster secret is empty: anyone who can open a route would have access to every account")
