package natsbus

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// exchanged is a configuration for routes whose certificate and CA are those of now.
func exchanged(now *atomic.Pointer[tls.Config]) *tls.Config {
	return &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return now.Load(), nil },
		GetClientCertificate: func(i *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return now.Load().GetClientCertificate(i)
		},
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return now.Load().VerifyConnection(s) },
	}
}

// Clients need TLS, and who shows a user's certificate is that user.
func TestClientsWithTLS(t *testing.T) {
	w := testkit.NewWorld(t)
	server := w.Source(certs.Node, "a")
	d := users("alice", "7", "a")
	cfg := d.config("a")
	var err error
	cfg.TLS, err = server.ServerConfig()
	must.OK(t, err)
	b := startClient(t, cfg)
	mirror(t, b)
	secure := func(s *certs.Source) nats.Option { return nats.Secure(s.ClientConfig()) }
	alice := secure(w.Source(certs.User, "alice"))
	if got := answer(t, dial(t, b, alice), "kv.get.x"); got != "kvas.alice.kv.get.x" {
		t.Errorf("alice asks on %s", got)
	}
	for what, how := range map[string]nats.Option{
		"a node's certificate": secure(w.Source(certs.Node, "a")), "a gateway's": secure(w.Source(certs.Gateway, "alice")),
		"one of another CA": nats.Secure(func() *tls.Config {
			c := testkit.NewWorld(t).Source(certs.User, "alice").ClientConfig()
			c.RootCAs, _ = server.Roots()
			return c
		}()),
		"none": nats.ClientTLSConfig(nil, server.Roots),
	} {
		if nc, err := nats.Connect(b.URL(), how); err == nil {
			nc.Close()
			t.Errorf("%s lets a client in", what)
		}
	}
	if conn, err := net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://")); err != nil {
		t.Error(err)
	} else {
		defer conn.Close()
		if got := plain(t, conn, `{"user":"7","pass":"secret of 7"}`); strings.Contains(got, "PONG") {
			t.Errorf("a client without TLS: %q", got)
		}
	}
	cfg.AllowPlain, cfg.Name = true, "b"
	both := startClient(t, cfg)
	mirror(t, both)
	if got := answer(t, dial(t, both, as("7")), "kv.get.x") + answer(t, dial(t, both, alice), "kv.get.x"); got != "kvas.7.kv.get.xkvas.alice.kv.get.x" {
		t.Errorf("where both are allowed, they ask on %s", got)
	}
}

// plain is what a server answers to a CONNECT without TLS, after its INFO.
func plain(t *testing.T, conn net.Conn, connect string) string {
	t.Helper()
	must.OK(t, must.Err(conn.Write([]byte("CONNECT "+connect+"\r\nPING\r\n"))))
	var all []byte
	for buf := make([]byte, 4096); ; {
		n, err := conn.Read(buf)
		all = append(all, buf[:n]...)
		if err != nil || strings.Contains(string(all), "PONG") {
			_, answer, _ := strings.Cut(string(all), "\r\n")
			return answer
		}
	}
}

// Servers of the client bus connect with node certificates of the same CA, which may be
// exchanged while they run, and with nothing else; and they still need the secret.
func TestRoutesWithTLS(t *testing.T) {
	t.Parallel()
	before, after := testkit.NewWorld(t), testkit.NewWorld(t)
	var now atomic.Pointer[tls.Config]
	now.Store(before.Node("a"))
	start := func(name string, c *tls.Config, secret string, routes ...string) *ClientBus {
		cfg := clientConfig(name, "127.0.0.1:0", routes...)
		cfg.RouteTLS, cfg.Secret = c, secret
		return startClient(t, cfg)
	}
	a := start("a", exchanged(&now), "swordfish")
	together := func(c *tls.Config) {
		t.Helper()
		for _, dials := range []bool{true, false} {
			b := start("b", c, "swordfish")
			from, to := a, b
			if dials {
				from, to = b, a
			}
			must.OK(t, from.SetRoutes([]string{to.RouteAddress()}))
			mustEventually(t, "a route", func() bool { return a.Routes() == 1 })
			if err := a.SetRoutes([]string{b.RouteAddress()}); err != nil || a.Routes() != 1 {
				t.Errorf("the route does not stay: %v", err)
			}
			b.Close()
			mustEventually(t, "no route", func() bool { return a.Routes() == 0 })
			must.OK(t, a.SetRoutes(nil))
		}
	}
	together(before.Node("b"))
	now.Store(after.Node("a"))
	together(after.Node("b"))

	user := after.Node("b") // it verifies as a node does, and shows a user's certificate
	pair := after.Source(certs.User, "b").ClientConfig().GetClientCertificate
	user.GetClientCertificate = pair
	user.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair(nil) }
	for trouble, c := range map[string]*tls.Config{"another CA": before.Node("b"), "a user's certificate": user, "no TLS": nil} {
		b := start("b", c, "swordfish", a.RouteAddress())
		r := embedded.Route{Address: a.RouteAddress(), Cluster: "test", Secret: embedded.RoutePassword("client", "swordfish"), TLS: c}
		back := embedded.Route{Address: b.RouteAddress(), Cluster: "test", Secret: embedded.RoutePassword("client", "swordfish"), TLS: now.Load()}
		if here, there := r.Examine(context.Background()), back.Examine(context.Background()); here == "" || there == "" {
			t.Errorf("%s: %q, %q", trouble, here, there)
		}
		if a.Routes()+b.Routes() > 0 {
			t.Errorf("%s makes a route", trouble)
		}
		b.Close()
	}
	r := embedded.Route{Address: a.RouteAddress(), Cluster: "test", Secret: "guess", TLS: after.Node("b")}
	// On a busy machine a look may end without an answer.
	mustEventually(t, "the secret is wrong", func() bool { return strings.Contains(r.Examine(context.Background()), "secret") })
	r.Secret = embedded.RoutePassword("client", "swordfish")
	mustEventually(t, "nothing is wrong", func() bool { return r.Examine(context.Background()) == "" })
}
