package natsx

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// probeTimeout limits each wait for the scratch server of the startup checks, which might otherwise never finish.
const probeTimeout = 30 * time.Second

// prober acts as the authenticator and the logger of a temporary (scratch) NATS server. It checks the behavior of nats-server
// that could otherwise change unnoticed:
//
//   - the log messages that trigger the checks of leaf nodes, routes and inboxes
//   - the lookup of subscribers
//   - the detection of reloads
//   - the PING that finds dead clients
//   - the limits in probebounds.go
type prober struct {
	srv      *server.Server
	password string
	reloader Reloader

	conn            atomic.Pointer[server.ClientAuthentication] // the connection of the last login
	logins          atomic.Int64
	linked, refused atomic.Bool
	registered      atomic.Bool
	reads           atomic.Pointer[readProbe] // intercepts the reads of the next connection that logs in
	panicked        atomic.Pointer[error]

	lostReads error    // why reads cannot be intercepted
	lost      []string // descriptions of the other resource limits that do not work
}

// run starts a scratch server on the loopback interface that admits only the prober, and runs the checks. It fails if the linked
// nats-server is not safe to use.
func (p *prober) run() (err error) {
	defer func() {
		if failure := p.panicked.Load(); failure != nil {
			err = *failure
		}
	}()
	defer p.recover()
	secure, err := scratchTLS()
	if err != nil {
		return err
	}
	opts := &server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoSystemAccount: true, CustomClientAuthentication: p, AuthTimeout: probeTimeout.Seconds(),
		LeafNode: server.LeafNodeOpts{Host: "127.0.0.1", Port: server.RANDOM_PORT, AuthTimeout: probeTimeout.Seconds()},
		Cluster: server.ClusterOpts{
			Name: "probe", Host: "127.0.0.1", Port: server.RANDOM_PORT, Username: "probe", Password: p.password, AuthTimeout: probeTimeout.Seconds(), PoolSize: -1,
		},
		TLSConfig: secure, AllowNonTLS: true, TLSTimeout: probeTimeout.Seconds(),
	}
	p.srv, err = server.NewServer(opts)
	if err != nil {
		return err
	}
	SetLogger(p.srv, p)
	p.srv.Start()
	defer p.srv.Shutdown()
	if !p.srv.ReadyForConnections(probeTimeout) {
		return errors.New("a scratch server does not start")
	}
	route, err := p.dial(opts.Cluster.Port, `"name":"other-id","cluster":"probe"`, nil)
	if err != nil {
		return err
	}
	defer route.Close()
	return cmp.Or(p.checkRoute(route), p.checkLeaf(opts), p.checkBounds(opts.Port), p.checkClient(opts))
}

// checkRoute verifies that a route can be identified before its first subscription is read, and that its subscriptions can be
// distinguished from a client's.
func (p *prober) checkRoute(route *probeConn) error {
	const info = `INFO {"server_id":"other-id","server_name":"other","cluster":"probe","proto":1,"export":{"deny":["identity"]}}`
	if !route.exchange(info+"\r\nRS+ $G remote\r\nPING\r\n", "PONG") || !p.registered.Load() {
		return errors.New("the server does not log the debug message after which a route's cluster is checked")
	}
	interest := InterestIn(p.srv.GlobalAccount())
	if !interest.Remote("other", "remote") || interest.Local("remote") || interest.AnyLocal(is("remote")) {
		return errors.New("the subscriptions of other servers cannot be identified")
	}
	return nil
}

func is(subject string) func(string) bool { return func(s string) bool { return s == subject } }

// checkLeaf verifies that the end of a leaf node's handshake is noticed before its next message is read.
func (p *prober) checkLeaf(opts *server.Options) error {
	conn, err := p.dial(opts.LeafNode.Port, `"name":"probe","compression":"not supported"`, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	if !conn.exchange("PING\r\n", "PONG") {
		return errors.New("the handshake of leaf nodes has changed")
	}
	if !p.linked.Load() {
		return errors.New("the server does not log the notice after which a leaf node's login is checked")
	}
	return nil
}

func (p *prober) checkClient(opts *server.Options) error {
	conn, err := p.dial(opts.Port, `"lang":"probe"`, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	if !conn.exchange("SUB denied 1\r\nSUB plain 2\r\nSUB queued group 3\r\nPING\r\n", "PONG") || !p.refused.Load() {
		return errors.New("the server does not log a refused subscription in the known form")
	}
	c := *p.conn.Load()
	interest := InterestIn(p.srv.GlobalAccount())
	for _, subject := range []string{"plain", "queued"} {
		if !interest.Local(subject) || !interest.AnyLocal(is(subject)) || !interest.Of(c, subject) {
			return errors.New("the subscriptions of clients cannot be identified")
		}
	}
	RequestPing(c)
	_, err = p.srv.Connz(nil)
	if err != nil || !conn.exchange("", "PING") || !conn.exchange("PONG\r\nPING\r\n", "PONG") || !Answered(c) {
		return errors.New("the server does not measure a client's round-trip time on request")
	}
	if Socket(c) == nil {
		return errors.New("a client has no socket")
	}
	logins := p.logins.Load()
	if err := p.reloader.Reload(p.srv, opts.Clone()); err != nil {
		return fmt.Errorf("reload the options: %w", err)
	}
	if p.logins.Load() != logins {
		return errors.New("a reload cannot be told from a login")
	}
	return nil
}

// Check implements server.Authentication.
func (p *prober) Check(c server.ClientAuthentication) bool {
	defer p.recover()
	if p.reloader.InReload() {
		return true
	}
	if c.GetOpts().Password != p.password {
		return false
	}
	p.conn.Store(&c)
	p.logins.Add(1)
	c.RegisterUser(&server.User{Account: p.srv.GlobalAccount(), Permissions: &server.Permissions{Subscribe: &server.SubjectPermission{Deny: []string{"denied"}}}})
	if c.Kind() == server.LEAF {
		FreezeLeafInfo(c)
	}
	if reads := p.reads.Swap(nil); reads != nil {
		reads.lastRoute = LastRoute(c)
		interceptReads(c, true, reads.before)
	}
	return true
}

// Noticef implements server.Logger.
func (p *prober) Noticef(format string, _ ...any) {
	defer p.recover()
	id, ok := LeafConnected(format)
	c := p.conn.Load()
	if ok && c != nil && (*c).GetID() == id {
		p.linked.Store(true)
	}
}

// Errorf implements server.Logger.
func (p *prober) Errorf(format string, args ...any) {
	v, ok := ParseViolation(format, args)
	c := p.conn.Load()
	if ok && c != nil && (*c).GetID() == v.Connection && v.Subject == "denied" && !v.Publish {
		p.refused.Store(true)
	}
}

// Debugf implements server.Logger.
func (p *prober) Debugf(format string, _ ...any) {
	defer p.recover()
	id, ok := RouteRegistered(format)
	if !ok || InterestIn(p.srv.GlobalAccount()).Remote("other", "remote") {
		return
	}
	p.registered.Store(slices.ContainsFunc(Routes(p.srv), func(r Route) bool {
		return r.GetID() == id && slices.Equal(r.NotExported, []string{"identity"})
	}))
}

func (*prober) Warnf(string, ...any)  {}
func (*prober) Fatalf(string, ...any) {}
func (*prober) Tracef(string, ...any) {}

// recover must be deferred. It turns a panic of reflection into the result of the probe.
func (p *prober) recover() {
	if r := recover(); r != nil {
		p.panicked.Store(new(fmt.Errorf("panic: %v", r)))
	}
}

// probeConn speaks the NATS protocol.
type probeConn struct {
	net.Conn
	lines   *bufio.Scanner
	refused bool // the server has sent an error
}

// dial connects to the scratch server, and sends a CONNECT with further options. secure is nil without TLS.
func (p *prober) dial(port int, options string, secure *tls.Config) (*probeConn, error) {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), probeTimeout)
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if secure != nil {
		bufio.NewScanner(conn).Scan() // read the server's INFO first, or the TLS handshake fails
		conn = tls.Client(conn, secure)
	}
	if _, err := fmt.Fprintf(conn, `CONNECT {"verbose":false,"user":"probe","pass":%q,%s}`+"\r\n", p.password, options); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &probeConn{Conn: conn, lines: bufio.NewScanner(conn)}, nil
}

// exchange sends text, and reports whether the server then sends the given line before it closes the connection.
func (c *probeConn) exchange(text, line string) bool {
	if _, err := c.Write([]byte(text)); err != nil {
		return false
	}
	for c.lines.Scan() {
		c.refused = c.refused || strings.HasPrefix(c.lines.Text(), "-ERR")
		if c.lines.Text() == line {
			return true
		}
	}
	return false
}
