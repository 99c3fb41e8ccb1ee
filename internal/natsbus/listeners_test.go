package natsbus

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// Who comes by websocket logs in, asks and sees events like all others, also after the
// server's options have changed.
func TestWebsockets(t *testing.T) {
	d, b := bystander(t, true)
	cfg := d.config("b", b.RouteAddress())
	cfg.Doors.Websocket = "127.0.0.1:0"
	b = startClient(t, cfg)
	mirror(t, b)
	for range 2 {
		if _, err := nats.Connect(b.WebsocketURL()); err == nil {
			t.Error("a client without credentials is let in")
		}
		nc := connect.NATS(t, b.WebsocketURL(), as("7"))
		if got := answer(t, nc, "kv.get.x"); got != "kvas.7.kv.get.x" {
			t.Errorf("it asks as %q", got)
		}
		events := make(chan *nats.Msg, 1000)
		listen(t, nc, "kvwatch.db.>", "", events)
		publishAll(t, b)
		if got := until(t, events); got != "kvwatch.db.first kvwatch.db.last " {
			t.Errorf("it sees %q", got)
		}
		must.OK(t, b.SetRoutes(nil))
	}
}

// With certificates, nobody comes in without TLS, also where other clients may.
func TestDoorsWithTLS(t *testing.T) {
	w := testkit.NewWorld(t)
	cfg := clientConfig("a", "127.0.0.1:0")
	cfg.Doors, cfg.AllowPlain = Doors{Websocket: "127.0.0.1:0", Origins: []string{localPage}, Leaf: harness.FreePorts(t, 1)[0]}, true
	var err error
	cfg.TLS, err = w.Source(certs.Node, "a").ServerConfig()
	must.OK(t, err)
	b, trusting := startClient(t, cfg), w.Source(certs.User, "alice").ClientConfig()
	mirror(t, b)
	nc := connect.NATS(t, b.WebsocketURL(), nats.Secure(trusting))
	answer(t, nc, "kv.get.x")
	if nc, err := nats.Connect(strings.Replace(b.WebsocketURL(), "wss://", "ws://", 1)); err == nil {
		nc.Close()
		t.Error("a websocket without TLS is let in")
	}
	leaf, plain := far(t, b, "", trusting), far(t, b, "", nil)
	mustEventually(t, "requests are answered", func() bool { _, err := leaf.Request("kv.get.x", nil, time.Second); return err == nil })
	if _, err := plain.Request("kv.get.x", nil, time.Second); err == nil {
		t.Error("a leaf node without TLS is let in")
	}
}

// A page of another site that somebody opens cannot use the browser to reach the store.
func TestOriginsOfPages(t *testing.T) {
	for _, c := range []struct {
		allowed    []string
		origin     string // PORT: the websocket's own
		wantStatus int
	}{
		{nil, "", http.StatusSwitchingProtocols},
		{nil, "http://127.0.0.1:PORT", http.StatusSwitchingProtocols},
		{nil, "http://localhost:PORT", http.StatusSwitchingProtocols},
		{nil, "http://rebound.example:PORT", http.StatusForbidden},
		{nil, "null", http.StatusForbidden},
		{nil, "https://elsewhere.example", http.StatusForbidden},
		{[]string{"https://app.example"}, "https://app.example", http.StatusSwitchingProtocols},
		{[]string{"https://app.example"}, "http://app.example", http.StatusForbidden},
		{[]string{"https://app.example"}, "https://elsewhere.example", http.StatusForbidden},
	} {
		cfg := clientConfig("a", "127.0.0.1:0")
		address, reserved, err := svc.ReserveFree()
		must.OK(t, err)
		t.Cleanup(func() { _ = reserved.Close() })
		_, port, _ := strings.Cut(address, ":")
		cfg.Doors = Doors{Websocket: address, Origins: c.allowed}
		at := strings.Replace(startClient(t, cfg).WebsocketURL(), "ws://", "http://", 1)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, at, nil)
		must.OK(t, err)
		req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="}}
		if c.origin != "" {
			origin := strings.Replace(c.origin, "PORT", port, 1)
			req.Header.Set("Origin", origin)
			_, req.Host, _ = strings.Cut(origin, "//") // as if the page's name resolved to the listener
		}
		resp, err := http.DefaultClient.Do(req)
		must.OK(t, err)
		_ = resp.Body.Close()
		if resp.StatusCode != c.wantStatus {
			t.Errorf("%+v: status %d", c, resp.StatusCode)
		}
	}
}

// What is wrong with a door is said at the start.
func TestDoorsThatDoNotOpen(t *testing.T) {
	taken := startClient(t, clientConfig("a", "127.0.0.1:0"))
	address := strings.TrimPrefix(taken.URL(), "nats://")
	for says, d := range map[string]Doors{
		"websockets: cannot listen on " + address: {Websocket: address},
		"leaf nodes: cannot listen on " + address: {Leaf: address},
		`"app.example.com": want`:                 {Websocket: "127.0.0.1:0", Origins: []string{"app.example.com"}},
		"no WebSocket listener":                   {Origins: []string{"https://app.example.com"}},
		"want HOST:PORT":                          {Leaf: "7422"},
	} {
		cfg := clientConfig("b", "127.0.0.1:0")
		cfg.Doors = d
		b, err := StartClient(cfg)
		if err == nil {
			b.Close()
		}
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v, want %q", d, err, says)
		}
	}
}

// Some WebSocket libraries send the address to which they connect as their origin.
func TestListenersOwnAddressIsAnAllowedOrigin(t *testing.T) {
	for host, want := range map[string]bool{"10.0.0.1": true, "fd00::1": true, "node-1": true, "0.0.0.0": false, "::": false, "": false} {
		address := net.JoinHostPort(host, "8222")
		if got := slices.Contains(new(Doors).allowedOrigins(host, 8222), "http://"+address); got != want {
			t.Errorf("listening on %s: its own origin is allowed: %v", address, got)
		}
	}
}

func TestMachinesAddressesAreAllowedOrigins(t *testing.T) {
	allowed := new(Doors).allowedOrigins("0.0.0.0", 8222)
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addresses {
		host, _, _ := strings.Cut(a.String(), "/")
		if origin := "http://" + net.JoinHostPort(host, "8222"); !slices.Contains(allowed, origin) {
			t.Errorf("%s is not among %v", origin, allowed)
		}
	}
}

const localPage = "http://localhost:5173"

// The server hides most headers of proxies. So protected mode admits WebSocket clients only where all pages are local.
func TestProtectedModeAtTheWebSocketPort(t *testing.T) {
	proxies := []http.Header{{"X-Forwarded-For": {"192.0.2.1, 192.0.2.2"}}, {"X-Forwarded-For": {"192.0.2.1:4711"}}, {"Forwarded": {"for=192.0.2.1"}}}
	start := func(allowAnonymous bool, origins ...string) (dial func(http.Header) string) {
		cfg := clientConfig("a", "127.0.0.1:0")
		cfg.Doors, cfg.AllowAnonymous = Doors{Websocket: "127.0.0.1:0", Origins: origins}, allowAnonymous
		b := startClient(t, cfg)
		return func(h http.Header) string {
			nc, err := nats.Connect(b.WebsocketURL(), nats.WebSocketConnectionHeaders(h), nats.Timeout(waittest.Timeout))
			if err != nil {
				return err.Error()
			}
			nc.Close()
			return "admitted"
		}
	}
	for _, origins := range [][]string{nil, {"https://app.example.com"}, {"http://notlocalhost"}, {localPage, "https://localhost.example.com"}} {
		dial := start(false, origins...)
		for _, h := range proxies {
			if got := dial(h); !strings.Contains(got, "may be behind a proxy") {
				t.Errorf("origins %v, %v: %s", origins, h, got)
			}
		}
	}
	must.Equal(t, start(true)(proxies[0]), "admitted")

	local := start(false, localPage, "http://app.localhost:3000", "http://127.0.0.1:8080", "http://[::1]")
	must.Equal(t, local(http.Header{"Origin": {localPage}}), "admitted")
	if got := local(http.Header{"X-Forwarded-For": {"192.0.2.1"}}); !strings.Contains(got, "admits only loopback clients") {
		t.Errorf("a client that is known to be forwarded: %s", got)
	}
}
