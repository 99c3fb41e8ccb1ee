package natsbus

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// The server retries a route forever, and at most logs that it failed, not why. So this process diagnoses it:
// it connects like a route, reads the other server's INFO, and tries to authenticate.

const (
	// examineAfter is how long another server is away before it is examined,
	// examineEvery how often that is repeated.
	examineAfter = 2 * time.Second
	examineEvery = 10 * time.Second
	// examineTimeout bounds one examination.
	examineTimeout = 2 * time.Second
	// greetingBytesMax bounds what another server may say of itself.
	greetingBytesMax = 64 << 10
)

const (
	// leadsBack is the trouble with an address that is this server's own.
	leadsBack = "its address points to this process"
	// notThere begins the trouble with a server that does not run, or not yet.
	notThere = "cannot connect: "
)

// route is what a server needs to have a route to another.
type route struct {
	address string
	server  string // the other's name; empty: any
	cluster string
	secret  string // the password made from the cluster's
	from    string // id of the server that asks
	tls     *tls.Config
}

// greeting is the INFO that a server sends on a new connection.
type greeting struct {
	ID      string `json:"server_id"`
	Name    string `json:"server_name"`
	Cluster string `json:"cluster"`
}

// examine says what stands in the way of a route, for people; empty: nothing.
func (r route) examine(parent context.Context) string {
	ctx, cancel := context.WithTimeout(parent, examineTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.address)
	if err != nil {
		return fmt.Sprint(notThere, causeOf(err))
	}
	defer conn.Close()
	if end, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(end) // fails only if it is closed, which the next read reports
	}
	if r.tls != nil {
		secure := tls.Client(conn, forRoute(r.tls, r.address))
		if err := secure.HandshakeContext(ctx); err != nil {
			return r.handshakeTrouble(err)
		}
		conn = secure
	}
	in := bufio.NewReaderSize(conn, greetingBytesMax)
	var other greeting
	line, err := in.ReadSlice('\n')
	info, isServer := strings.CutPrefix(string(line), "INFO ")
	switch {
	case err != nil:
		if r.tls == nil && errors.Is(err, os.ErrDeadlineExceeded) && r.speaksTLS(parent) {
			return fmt.Sprintf("the server at %s expects TLS, and this one has no certificate: %s", r.address, allOrNone)
		}
		return r.handshakeTrouble(err)
	case !isServer || json.Unmarshal([]byte(info), &other) != nil:
		return fmt.Sprintf("the server at %s is not a Kvorum server", r.address)
	case other.ID == r.from:
		return leadsBack
	case other.Cluster != r.cluster:
		return fmt.Sprintf("the server at %s belongs to another cluster, or this is the port of another bus: --cluster-token and the names in --peers must be the same everywhere", r.address)
	case r.server != "" && other.Name != r.server:
		return fmt.Sprintf("the server at %s is %s: the configured address is wrong", r.address, other.Name)
	}
	return r.authenticate(conn, in)
}

const allOrNone = "TLS must be enabled on all servers or none"

// handshakeTrouble describes a failure before the other server's INFO. It names TLS only if a
// certificate was rejected or the server answered without TLS: a frozen or unreachable one times out.
func (r route) handshakeTrouble(err error) string {
	var (
		plain   tls.RecordHeaderError
		network *net.OpError
	)
	switch {
	case errors.As(err, &plain):
		return fmt.Sprintf("the server at %s does not use TLS: %s", r.address, allOrNone)
	case errors.As(err, &network) && network.Op == "remote error":
		return fmt.Sprintf("the server at %s refused the TLS handshake: %v: its log has the cause", r.address, causeOf(err))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("the server at %s does not respond within %s", r.address, examineTimeout)
	case network != nil, r.tls == nil, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Sprintf("the server at %s does not respond: %v", r.address, causeOf(err))
	}
	return fmt.Sprintf("TLS handshake with %s failed: %v: all servers need valid node certificates from the same CA", r.address, err)
}

// speaksTLS reports whether a server that sends no INFO answers a TLS handshake with a certificate.
func (r route) speaksTLS(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	// No CA is trusted, so the handshake ends at the server's certificate.
	conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool()}}).DialContext(ctx, "tcp", r.address)
	if err == nil {
		_ = conn.Close()
	}
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate)
}

// forRoute is a configuration to connect to an address with, as the server does it.
func forRoute(c *tls.Config, address string) *tls.Config {
	c = c.Clone()
	if host, _, err := net.SplitHostPort(address); err == nil && c.ServerName == "" {
		c.ServerName = host
	}
	return c
}

// causeOf strips the connection's addresses from an error: they change with each attempt, which would be
// logged again.
func causeOf(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}

// authenticate logs in at the other server, and returns why that fails.
func (r route) authenticate(conn net.Conn, in *bufio.Reader) string {
	hello, err := json.Marshal(map[string]any{"user": routeUser, "pass": r.secret, "name": "examination", "cluster": r.cluster})
	if err != nil {
		panic("natsbus: encode a greeting: " + err.Error()) // only strings
	}
	if _, err := fmt.Fprintf(conn, "CONNECT %s\r\nPING\r\n", hello); err != nil {
		return ""
	}
	for {
		line, err := in.ReadSlice('\n')
		switch {
		case strings.HasPrefix(string(line), "-ERR 'Authorization"):
			return "it has a different cluster secret: --secret-file must have the same contents everywhere"
		case err != nil || strings.HasPrefix(string(line), "PONG"):
			return "" // no problem, or none that can be diagnosed
		}
	}
}

// explain logs why something is missing. It is a warning where only people can help.
func (e *embedded) explain(missing, trouble, address string) {
	level := slog.LevelWarn
	if strings.HasPrefix(trouble, notThere) {
		level = slog.LevelInfo
	}
	e.log.Log(context.Background(), level, missing+": "+trouble, "address", address)
}

// examinePeer notes what stands in the way to a member that is away.
func (b *PeerBus) examinePeer(p *peer) {
	at := p.at.Load()
	if at.Address == "" {
		return
	}
	r := route{address: at.Address, server: at.Name, cluster: peerClusterName(b.cfg.ClusterID), secret: routePassword("peer", b.cfg.Secret), from: b.server.srv.ID(), tls: b.cfg.RouteTLS}
	trouble := r.examine(p.ctx)
	if before := p.diagnosis.Swap(&trouble); trouble != "" && (before == nil || *before != trouble) && p.ctx.Err() == nil {
		b.server.explain("no connection to "+at.Name, trouble, at.Address)
	}
}

// Trouble says for people why a peer cannot be reached, or what else is wrong
// between it and this node; empty: nothing that is known.
func (b *PeerBus) Trouble(id uint64) string {
	p := b.peer(id)
	if p == nil {
		return ""
	}
	if trouble := p.diagnosis.Load(); trouble != nil && !b.Reachable(id) {
		return *trouble
	}
	return clockProblem(time.Duration(p.clock.Load()))
}

// ExplainRoutes logs why this server has a route to no other, each reason once, until
// ctx ends.
func (b *ClientBus) ExplainRoutes(ctx context.Context) {
	logged := map[string]string{}
	for pause := examineAfter; ; pause = examineEvery {
		if !wait.Sleep(ctx, pause) {
			return
		}
		if b.Routes() > 0 {
			clear(logged)
			continue
		}
		b.mu.Lock()
		addresses := b.cfg.Routes
		b.mu.Unlock()
		for _, address := range addresses {
			r := route{address: address, cluster: b.cfg.ClusterName, secret: routePassword("client", b.cfg.Secret), from: b.server.srv.ID(), tls: b.cfg.RouteTLS}
			trouble := r.examine(ctx)
			// A list of all servers has this one in it, too.
			if trouble != "" && trouble != leadsBack && trouble != logged[address] && ctx.Err() == nil {
				b.server.explain("no route to other servers of the client bus", trouble, address)
			}
			logged[address] = trouble
		}
	}
}
