package natsbus

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
)

// world has certificates of one CA.
type world struct {
	t  *testing.T
	ca *authority.Authority
}

func newWorld(t *testing.T) world {
	t.Helper()
	ca, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	return world{t, ca}
}

func (w world) source(kind certs.Kind, name string) *certs.Source {
	w.t.Helper()
	request := authority.Request{Kind: kind, Name: name}
	if kind != certs.User {
		request.Hosts = []string{"127.0.0.1"}
	}
	files, err := w.ca.Issue(request, true)
	must.OK(w.t, err)
	source, err := files.Load(slog.New(slog.DiscardHandler))
	must.OK(w.t, err)
	return source
}

func (w world) node(name string) *tls.Config {
	w.t.Helper()
	c, err := w.source(certs.Node, name).NodeConfig()
	must.OK(w.t, err)
	return c
}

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
	w := newWorld(t)
	server := w.source(certs.Node, "a")
	d := users("alice", "7", "a")
	cfg := d.config("a")
	var err error
	cfg.TLS, err = server.ServerConfig()
	must.OK(t, err)
	b := startClient(t, cfg)
	mirror(t, b)
	secure := func(s *certs.Source) nats.Option { return nats.Secure(s.ClientConfig()) }
	alice := secure(w.source(certs.User, "alice"))
	if got := answer(t, dial(t, b, alice), "kv.get.x"); got != "kvas.alice.kv.get.x" {
		t.Errorf("alice asks on %s", got)
	}
	for what, how := range map[string]nats.Option{
		"a node's certificate": secure(w.source(certs.Node, "a")), "a gateway's": secure(w.source(certs.Gateway, "alice")),
		"one of another CA": nats.Secure(func() *tls.Config {
			c := newWorld(t).source(certs.User, "alice").ClientConfig()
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
	before, after := newWorld(t), newWorld(t)
	var now atomic.Pointer[tls.Config]
	now.Store(before.node("a"))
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
	together(before.node("b"))
	now.Store(after.node("a"))
	together(after.node("b"))

	user := after.node("b") // it verifies as a node does, and shows a user's certificate
	pair := after.source(certs.User, "b").ClientConfig().GetClientCertificate
	user.GetClientCertificate = pair
	user.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair(nil) }
	for trouble, c := range map[string]*tls.Config{"another CA": before.node("b"), "a user's certificate": user, "no TLS": nil} {
		b := start("b", c, "swordfish", a.RouteAddress())
		r := route{address: a.RouteAddress(), cluster: "test", secret: routePassword("client", "swordfish"), tls: c}
		back := route{address: b.RouteAddress(), cluster: "test", secret: routePassword("client", "swordfish"), tls: now.Load()}
		if here, there := r.examine(context.Background()), back.examine(context.Background()); here == "" || there == "" {
			t.Errorf("%s: %q, %q", trouble, here, there)
		}
		if a.Routes()+b.Routes() > 0 {
			t.Errorf("%s makes a route", trouble)
		}
		b.Close()
	}
	r := route{address: a.RouteAddress(), cluster: "test", secret: "guess", tls: after.node("b")}
	// On a busy machine a look may end without an answer.
	mustEventually(t, "the secret is wrong", func() bool { return strings.Contains(r.examine(context.Background()), "secret") })
	r.secret = routePassword("client", "swordfish")
	mustEventually(t, "nothing is wrong", func() bool { return r.examine(context.Background()) == "" })
}

// The peer bus works the same with TLS, also when members change.
func TestPeersWithTLS(t *testing.T) {
	w := newWorld(t)
	buses, sinks := map[uint64]*PeerBus{}, map[uint64]*sink{}
	configs := peerConfigs(t, 7, 3)
	for id, cfg := range configs {
		cfg.RouteTLS = w.node(cfg.Name)
		sinks[id] = &sink{}
		buses[id] = startPeer(t, cfg, sinks[id])
	}
	mustConnect(t, buses)
	for _, b := range buses {
		must.OK(t, b.SetMembers(configs[1].Peers, nil))
	}
	mustConnect(t, buses)
	for id, s := range sinks {
		if lost := s.lostPeers(); len(lost) > 0 {
			t.Errorf("%d lost %v", id, lost)
		}
	}
	plain := configs[3]
	buses[3].Close()
	buses[3] = startPeer(t, plain, sinks[3])
	mustEventually(t, "the reason why there is no connection", func() bool { return strings.Contains(buses[1].Trouble(3), "TLS") })
	mustEventually(t, "the reason on the other side", func() bool { return strings.Contains(buses[3].Trouble(1), "TLS") })
}
