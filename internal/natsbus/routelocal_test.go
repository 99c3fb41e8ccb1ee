package natsbus

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// recorder keeps what arrives on a local route.
type recorder struct {
	messages chan RouteMsg
	interest chan string
	// ended releases a blocked handler, for which closing the route would otherwise wait forever.
	ended <-chan struct{}
}

func (r recorder) Message(m *RouteMsg) {
	kept := *m
	kept.Header, kept.Data = slices.Clone(m.Header), slices.Clone(m.Data)
	r.messages <- kept
}

func (r recorder) Interest(account, subject string, present bool) {
	if strings.HasPrefix(subject, "_INBOX.watch") {
		select {
		case r.interest <- map[bool]string{true: "+", false: "-"}[present] + account + " " + subject:
		case <-r.ended:
		}
	}
}

func openRoute(t *testing.T, b *ClientBus) (*LocalRoute, recorder) {
	t.Helper()
	got := recorder{make(chan RouteMsg, 100), make(chan string, 100), t.Context().Done()}
	r, err := b.OpenRoute(t.Context(), []string{"$KV.>"}, func(*LocalRoute) RouteHandler { return got })
	must.OK(t, err)
	t.Cleanup(r.Close)
	return r, got
}

// checkRoute uses every part of the protocol between servers that the local route depends on.
func checkRoute(t *testing.T, r *LocalRoute, got recorder, nc *nats.Conn, account string) {
	t.Helper()
	inbox := make(chan *nats.Msg, 1)
	sub, err := nc.ChanSubscribe("_INBOX.watch", inbox)
	must.OK(t, err)
	if line := first(t, got.interest); line != "+"+account+" _INBOX.watch" {
		t.Fatalf("interest: %q", line)
	}
	large := bytes.Repeat([]byte("\r\n"), 128<<10) // more than the read buffer
	for _, m := range []*nats.Msg{
		{Subject: "$KV.b.plain"},
		{Subject: "$KV.b.request", Reply: "_INBOX.watch", Data: []byte("v")},
		{Subject: "$KV.b.large", Reply: "_INBOX.watch", Header: nats.Header{"A": {"b"}}, Data: large},
	} {
		must.OK(t, nc.PublishMsg(m))
		in := first(t, got.messages)
		if in.Account != account || in.Subject != m.Subject || in.Reply != m.Reply || !bytes.Equal(in.Data, m.Data) ||
			bytes.Contains(in.Header, []byte("A: b")) != (m.Header != nil) {
			t.Fatalf("%s arrived as %q %q %q %q with %d bytes", m.Subject, in.Account, in.Subject, in.Reply, in.Header, len(in.Data))
		}
	}
	const ack = "$JS.ACK.KV_b.c.1.2.3.4.5"
	r.Send(&Outgoing{Account: account, Inbox: "_INBOX.watch", Reply: []byte(ack), Subject: "$KV.b.k", Header: []byte("NATS/1.0\r\nA: b\r\n\r\n"), Data: []byte("v")})
	if m := first(t, inbox); m.Subject != "$KV.b.k" || m.Reply != ack || m.Header.Get("A") != "b" || string(m.Data) != "v" {
		t.Fatalf("the entry arrived as %+v", m)
	}
	sub.Unsubscribe()
	if line := first(t, got.interest); line != "-"+account+" _INBOX.watch" {
		t.Fatalf("interest: %q", line)
	}
}

func TestLocalRouteProtocol(t *testing.T) {
	d := users("7", "8")
	d.set("", Client{})
	b := startClient(t, d.config("a"))
	early := dial(t, b, as("7"))
	r, got := openRoute(t, b)
	checkRoute(t, r, got, dial(t, b), "")
	checkRoute(t, r, got, early, "7")
	checkRoute(t, r, got, dial(t, b, as("8")), "8")
	must.OK(t, b.SetRoutes(nil)) // reloads the server's options
	checkRoute(t, r, got, dial(t, b), "")
	checkRoute(t, r, got, early, "7")
}

func TestLocalRouteWithTLS(t *testing.T) {
	cfg := clientConfig("a", "127.0.0.1:0")
	cfg.RouteListen, cfg.RouteTLS = "0.0.0.0:0", testkit.NewWorld(t).Node("a")
	b := startClient(t, cfg)
	r, got := openRoute(t, b)
	checkRoute(t, r, got, dial(t, b), "")
}

func TestLocalRouteStaysLocal(t *testing.T) {
	a := startClient(t, clientConfig("a", "127.0.0.1:0"))
	b := startClient(t, clientConfig("b", "127.0.0.1:0", a.RouteAddress()))
	mustEventually(t, "a route", func() bool { return a.Routes() == 1 && b.Routes() == 1 })
	r, got := openRoute(t, a)
	checkRoute(t, r, got, dial(t, a), "")
	// Once b knows of a later subscription, it would also know of the route's.
	subscribe(t, service(t, a), "later", "", func(*nats.Msg) {})
	mustEventually(t, "interest", func() bool { return b.Interest("later") })
	if _, err := dial(t, b).Request("$KV.b.k", nil, patience); !errors.Is(err, nats.ErrNoResponders) {
		t.Fatalf("a request at the other server: %v", err)
	}
	if a.Routes() != 1 || a.Load().Routes != 1 || b.Routes() != 1 {
		t.Fatalf("the local route counts as a server: %d and %d", a.Routes(), b.Routes())
	}
}

func TestAnonymousCannotSeeKeyValueRequests(t *testing.T) {
	b := startClient(t, clientConfig("a", "127.0.0.1:0"))
	_, got := openRoute(t, b)
	seen := make(chan *nats.Msg, 10)
	other := dial(t, b, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	for _, subject := range []string{"$KV.>", "$KV.b.k", ">", "*.b.k"} {
		other.ChanSubscribe(subject, seen)
	}
	other.Flush()
	nc := dial(t, b)
	nc.Publish("$KV.b.k", nil)
	nc.Publish("end", nil)
	first(t, got.messages)
	if m := first(t, seen); m.Subject != "end" {
		t.Fatalf("another client saw %s", m.Subject)
	}
}

func TestValidInbox(t *testing.T) {
	for _, subject := range []string{"_INBOX.a.b", "team.inbox.1", "kvx", "_R_.a"} {
		if !ValidInbox("7", subject) {
			t.Errorf("%q is refused", subject)
		}
	}
	for _, subject := range []string{
		"", ".a", "a.", "a..b", "a b", "a\r\nPING", "a.*", "a.>", "kv.put.a", "kvas.system.kv.put.a", "kvat.6e.kv.put.a", "kvwatch.a", "kvtail.under",
		"kvprogress", "kvunknown.a", "$KV.b.k", "$JS.ACK.a", "$SRV.PING", "_R_.a", "_GR_.a", strings.Repeat("a", MaxInboxBytes+1),
	} {
		if ValidInbox("", subject) {
			t.Errorf("%q is accepted", subject)
		}
	}
}

// awaitRoutePings returns when the server has pinged a new route so many times.
func awaitRoutePings(t *testing.T, b *ClientBus, pings int) {
	t.Helper()
	conn, err := b.dialSelf(t.Context())
	must.OK(t, err)
	defer conn.Close()
	_, err = conn.Write(b.routeGreeting("pinged"))
	must.OK(t, err)
	for in := bufio.NewReader(conn); pings > 0; {
		line, err := in.ReadString('\n')
		must.OK(t, err)
		if line == "PING\r\n" {
			pings--
			_, err = conn.Write([]byte("PONG\r\n"))
			must.OK(t, err)
		}
	}
}

func TestLocalRouteSurvivesStall(t *testing.T) {
	t.Parallel()
	b := startClient(t, clientConfig("a", "127.0.0.1:0"))
	r, got := openRoute(t, b)
	// The handler blocks when its channel is full, so the route reads no PING until that is drained.
	nc, blocking := dial(t, b), cap(got.interest)+1
	for i := range blocking {
		must.In(t).Get(nc.SubscribeSync(fmt.Sprint("_INBOX.watch", i)))
	}
	must.OK(t, nc.FlushTimeout(patience))
	awaitRoutePings(t, b, routePingsMax+2)
	for range blocking {
		first(t, got.interest)
	}
	must.OK(t, r.Flush(t.Context()))
	checkRoute(t, r, got, dial(t, b), "")
}
