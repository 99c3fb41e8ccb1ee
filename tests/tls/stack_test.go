// Package tls takes a running cluster through docs/operate/security.md, and checks every client listener.
package tls

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

const patience = 3 * time.Minute

// pki is a directory with a CA and the certificates node, gateway and root.
type pki string

func newPKI(t *testing.T) pki {
	dir := t.TempDir()
	ca := must.In(t).Get(authority.Create(dir, false))
	for _, kind := range []certs.Kind{certs.Node, certs.Gateway} {
		must.In(t).Get(ca.Issue(authority.Request{Kind: kind, Name: string(kind), Hosts: []string{"127.0.0.1"}}, false))
	}
	must.In(t).Get(ca.Issue(authority.Request{Kind: certs.User, Name: "root"}, false))
	return pki(dir)
}

func (p pki) path(name string) string               { return filepath.Join(string(p), name) }
func (p pki) read(t testing.TB, name string) []byte { return must.ReadFile(t, p.path(name)) }

func (p pki) write(t *testing.T, name string, parts ...[]byte) {
	must.WriteFile(t, p.path(name), slices.Concat(parts...))
}

func (p pki) flags(prefix, name string) []string {
	return []string{prefix + "ca-file", p.path("ca.crt"), prefix + "cert-file", p.path(name + ".crt"), prefix + "key-file", p.path(name + ".key")}
}

// client presents root's present certificate to any server, and resumes sessions.
func (p pki) client(t testing.TB) *tls.Config {
	pair := must.In(t).Get(tls.LoadX509KeyPair(p.path("root.crt"), p.path("root.key")))
	return &tls.Config{
		InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(8),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}
}

// stack is a node with all listeners, and a gateway.
type stack struct {
	*harness.Cluster
	pki
	listeners []listener
}

// startTLS restarts a new cluster with certificates and a flag.
func startTLS(t *testing.T, flag string) *stack {
	s := &stack{Cluster: harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Doors: true, OwnUsers: true}), pki: newPKI(t)}
	node, gateway, etcd := s.Nodes[0], s.Gateways[0], harness.FreePorts(t, 1)[0]
	node.Restart(append(s.flags("--", "node"), flag, "--etcd-listen", etcd)...)
	gateway.Restart(append(s.serviceFlags(), flag)...)
	s.listeners = []listener{
		{"nats", node.Flag("--listen"), node}, {"leaf", s.Leafs[0], node}, {"websocket", s.Websockets[0], node},
		{"etcd", etcd, node}, {"etcd", s.Etcd[0], gateway},
	}
	return s
}

func (s *stack) serviceFlags() []string {
	return append(s.flags("--", "gateway"), s.flags("--nats-", "gateway")...)
}

// startConsole runs a console in this process, and returns its address.
func startConsole(t *testing.T, c *harness.Cluster, flags ...string) string {
	address := harness.FreePorts(t, 1)[0]
	waittest.Run(t, func(ctx context.Context) error {
		return console.Main(ctx, append(flags, "--nats", c.URLs[0], "--listen", address))
	})
	return address
}

func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, filepath.Join(harness.Bin(), program), args...)
}

func (s *stack) kvorum(ctx context.Context, args ...string) *exec.Cmd {
	return command(ctx, "kvorum", slices.Concat(args, s.flags("--", "root"), []string{"--server", s.URLs[0]})...)
}

type listener struct {
	protocol, address string
	process           *harness.Process // nil for the console
}

// dial returns a connection on which the server has answered a request; without TLS if c is nil.
func (l listener) dial(t *testing.T, c *tls.Config) (net.Conn, error) {
	raw, err := net.Dial("tcp", l.address)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { raw.Close() })
	_ = raw.SetDeadline(time.Now().Add(patience))
	request, want := "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n", "HTTP/1.1"
	if l.protocol == "nats" || l.protocol == "leaf" {
		request, want = fmt.Sprintf("CONNECT {\"name\":%q}\r\nPING\r\n", raw.LocalAddr()), "PONG"
		if _, err := bufio.NewReader(raw).ReadString('\n'); err != nil { // INFO precedes TLS
			return nil, err
		}
	}
	conn := raw
	if c != nil {
		conn = tls.Client(raw, c)
	}
	_, err = io.WriteString(conn, request)
	for in, line := bufio.NewReader(conn), ""; err == nil && !strings.HasPrefix(line, want); {
		line, err = in.ReadString('\n')
	}
	return conn, err
}

// connect waits until a listener serves a client.
func (s *stack) connect(t *testing.T, l listener, c *tls.Config) (conn net.Conn) {
	s.Until(l.protocol+" to serve", func(context.Context) bool {
		var err error
		conn, err = l.dial(t, c)
		return err == nil
	})
	return conn
}
