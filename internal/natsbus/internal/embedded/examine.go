package embedded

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
	"regexp"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// The NATS server retries a route forever, and at most logs that the route failed, not why. So this process diagnoses a missing
// route itself: it connects as a route would, reads the other server's INFO, and tries to authenticate.

const (
	// The route to a server is diagnosed once that server has been unreachable for ExamineAfter, and then again at the interval
	// ExamineEvery.
	ExamineAfter = 2 * time.Second
	ExamineEvery = 10 * time.Second
	// examineTimeout bounds one attempt to diagnose a route.
	examineTimeout = 2 * time.Second
	// greetingBytesMax bounds the INFO line of another server.
	greetingBytesMax = 64 << 10
)

const (
	// LeadsBack is the diagnosis for an address that is this server's own.
	LeadsBack = "its address points to this process"
	// Duplicate is the diagnosis for a server that has a route to another process with this server's name.
	Duplicate = "it refuses this process, because another one runs with the same name"
	// examination begins the name in the login of a diagnosis. Route.From follows.
	examination = "examination"
	// notThere is the prefix of the diagnosis for a server that does not accept connections.
	notThere = "cannot connect: "
)

// Route holds the settings with which a server opens a route to another server.
type Route struct {
	Address string
	Server  string // the expected name of the other server; empty accepts any
	Cluster string
	Secret  string // the route password: see RoutePassword
	From    string // the id of the server that opens the route
	TLS     *tls.Config
	// Own is the identity of the server that opens the route.
	Own identity.Identity
}

// greeting is the INFO that a server sends on a new connection.
type greeting struct {
	ID      string `json:"server_id"`
	Name    string `json:"server_name"`
	Cluster string `json:"cluster"`
	Export  struct {
		Deny []string `json:"deny"`
	} `json:"export"`
}

// Examine returns a message for operators that says why the route cannot be opened, or "" if it finds no problem.
func (r Route) Examine(ctx context.Context) string { return r.greet(ctx, r.judge) }

// greet connects and reads the other server's INFO. If that fails, it returns a description of the failure. Otherwise it returns
// the result of the function next.
func (r Route) greet(parent context.Context, next func(greeting, net.Conn, *bufio.Reader) string) string {
	ctx, cancel := context.WithTimeout(parent, examineTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.Address)
	if err != nil {
		return fmt.Sprint(notThere, causeOf(err))
	}
	defer conn.Close()
	end, _ := ctx.Deadline()
	_ = conn.SetDeadline(end) // fails only if it is closed, which the next read reports
	if r.TLS != nil {
		secure := tls.Client(conn, forRoute(r.TLS, r.Address))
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
		if r.TLS == nil && errors.Is(err, os.ErrDeadlineExceeded) && r.speaksTLS(parent) {
			return fmt.Sprintf("the server at %s expects TLS, and this one has no certificate: %s", r.Address, allOrNone)
		}
		return r.handshakeTrouble(err)
	case !isServer || json.Unmarshal([]byte(info), &other) != nil:
		return fmt.Sprintf("the server at %s is not a Kvorum server", r.Address)
	}
	return next(other, conn, in)
}

// nonMemberSuffix is the id that a node appends to its name while it does not act as a member.
var nonMemberSuffix = regexp.MustCompile(`-[0-9a-f]{16}$`)

func (r Route) judge(other greeting, conn net.Conn, in *bufio.Reader) string {
	switch announced := identity.Parse(other.Export.Deny); {
	case other.ID == r.From:
		return LeadsBack
	case other.Cluster != r.Cluster:
		return fmt.Sprintf("the server at %s belongs to another cluster, or this is the port of another bus: --cluster-token and the names in --peers must be the same everywhere", r.Address)
	case r.Own.Differs(announced):
		return fmt.Sprintf("the server at %s belongs to another cluster, whose UID is %s", r.Address, announced.UID)
	case r.Server != "" && nonMemberSuffix.ReplaceAllString(other.Name, "") == r.Server && other.Name != r.Server:
		return "it is joining the cluster, or waiting after a restore: see its log"
	case r.Server != "" && other.Name != r.Server:
		return fmt.Sprintf("the server at %s is %s: the configured address is wrong", r.Address, other.Name)
	}
	trouble, _ := r.authenticate(conn, in)
	return trouble
}

const allOrNone = "TLS must be enabled on all servers or none"

// handshakeTrouble describes a failure that occurred before the other server's INFO arrived. It blames TLS only if a certificate
// was rejected or the server answered without TLS. A timeout is not blamed on TLS, because a frozen or unreachable server causes
// one too.
func (r Route) handshakeTrouble(err error) string {
	_, isPlain := errors.AsType[tls.RecordHeaderError](err)
	network, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case isPlain:
		return fmt.Sprintf("the server at %s does not use TLS: %s", r.Address, allOrNone)
	case isNetwork && network.Op == "remote error":
		return fmt.Sprintf("the server at %s refused the TLS handshake: %v: its log has the cause", r.Address, causeOf(err))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("the server at %s does not respond within %s", r.Address, examineTimeout)
	case isNetwork, r.TLS == nil, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Sprintf("the server at %s does not respond: %v", r.Address, causeOf(err))
	}
	return fmt.Sprintf("TLS handshake with %s failed: %v: all servers need valid node certificates from the same CA", r.Address, err)
}

// speaksTLS reports whether a server that sends no INFO answers a TLS handshake with a certificate.
func (r Route) speaksTLS(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	// No CA is trusted, so the handshake ends at the server's certificate.
	conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool()}}).DialContext(ctx, "tcp", r.Address)
	if err == nil {
		_ = conn.Close()
	}
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate)
}

// forRoute returns the TLS configuration with which nats-server would dial the address.
func forRoute(c *tls.Config, address string) *tls.Config {
	c = c.Clone()
	if host, _, err := net.SplitHostPort(address); err == nil && c.ServerName == "" {
		c.ServerName = host
	}
	return c
}

// causeOf strips the connection's addresses from an error. The local port changes with each attempt, so the same error would
// otherwise look new, and be logged again.
func causeOf(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// authenticate logs in at the other server, and returns why that fails.
func (r Route) authenticate(conn net.Conn, in *bufio.Reader) (trouble string, accepted bool) {
	hello, _ := json.Marshal(map[string]string{"user": RouteUser, "pass": r.Secret, "name": examination + r.From, "cluster": r.Cluster}) // strings cannot fail
	if _, err := fmt.Fprintf(conn, "CONNECT %s\r\nPING\r\n", hello); err != nil {
		return "", false
	}
	for {
		line, err := in.ReadSlice('\n')
		switch {
		case strings.HasPrefix(string(line), "-ERR '"+Duplicate):
			return Duplicate, false
		case strings.HasPrefix(string(line), "-ERR 'Authorization"):
			return "it has a different cluster secret: --secret-file must have the same contents everywhere", false
		case err != nil || strings.HasPrefix(string(line), "PONG"):
			return "", err == nil // no problem, or none that can be diagnosed
		}
	}
}

// Explain logs a diagnosis of a missing route. It logs a warning, unless the other server is simply not running.
func (e *Server) Explain(missing, trouble, address string) {
	level := slog.LevelWarn
	if strings.HasPrefix(trouble, notThere) {
		level = slog.LevelInfo
	}
	e.Log.Log(context.Background(), level, missing+": "+trouble, "address", address)
}
