package natsbus

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

func TestLeakedConnectionsLeaveRoom(t *testing.T) {
	var log logBuffer
	d := users("8", "system")
	d.set("", Client{})
	d.set("7", Client{Principal: "7", Name: "leaky"})
	d.set("1", Client{Principal: "1", Administrator: true})
	cfg := d.config("a")
	cfg.Logger = log.logger()
	b := startClient(t, cfg)
	b.logins.shares.mu.Lock()
	b.logins.shares.connectionsMax = 12 * reservedPart
	b.logins.shares.mu.Unlock()
	leak := func(opts ...nats.Option) (all []*nats.Conn) {
		for {
			nc, err := nats.Connect(b.URL(), append(opts, nats.Timeout(patience), nats.NoReconnect())...)
			if err != nil {
				if !strings.Contains(err.Error(), "maximum connections exceeded") {
					t.Fatal(err)
				}
				mustEventually(t, "the refused connection closes", func() bool { return b.server.srv.NumClients() <= len(b.logins.shares.all()) })
				return all
			}
			t.Cleanup(nc.Close)
			all = append(all, nc)
		}
	}
	mustEventually(t, "no connections", func() bool { return b.server.srv.NumClients() == 0 })
	first := leak(as("7"))
	got := []int{len(first)}
	for _, o := range []nats.Option{as("8"), nats.Name("leaky"), nats.Name("other"), nats.Name("late"), as("1"), nats.Token(SecretToken("system", cfg.Secret))} {
		got = append(got, len(leak(o)))
	}
	if fmt.Sprint(got) != "[96 3 2 1 0 2 2]" || !log.contains(`user \"leaky\"`) {
		t.Errorf("the owners get %v connections; the log names the first: %v", got, log.contains("leaky"))
	}
	for _, nc := range first {
		nc.Close()
	}
	mustEventually(t, "the connections close", func() bool { return b.server.srv.NumClients() == 10 })
	dial(t, b, as("7"))
}

func TestLeakedInboxesAreRefused(t *testing.T) {
	d := users("7", "8")
	b := startClient(t, d.config("a"))
	l := &inboxLimiter{srv: b.server.srv, shares: &b.logins.shares, subscriptionsMax: MaxSubscriptions, share: 1000}
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	add := func(nc *nats.Conn, prefix string, n int) (subs []*nats.Subscription, accepted bool) {
		before := b.server.srv.NumSubscriptions()
		for i := range n {
			sub, err := nc.ChanSubscribe(fmt.Sprint(prefix, i), make(chan *nats.Msg))
			must.OK(t, err)
			subs = append(subs, sub)
		}
		must.OK(t, nc.FlushTimeout(patience))
		return subs, b.server.srv.NumSubscriptions() > before
	}
	leaky, sibling, watcher := dial(t, b, as("7"), quiet), dial(t, b, as("7")), dial(t, b, as("8"))
	leaked, _ := add(leaky, "_INBOX.", 1000)
	add(sibling, "_INBOX.", 200)
	add(watcher, api.SubjectWatch, 1500)
	l.inspect()
	for nc, want := range map[*nats.Conn]bool{leaky: false, sibling: true, watcher: true} {
		if _, accepted := add(nc, "_INBOX.more", 1); accepted != want {
			t.Errorf("a further subscription of %s is accepted: %v", nc.Opts.User, accepted)
		}
	}
	if !errors.Is(leaky.LastError(), nats.ErrMaxSubscriptionsExceeded) {
		t.Errorf("the client is told %v", leaky.LastError())
	}
	for _, sub := range leaked[:200] {
		must.OK(t, sub.Unsubscribe())
	}
	must.OK(t, leaky.FlushTimeout(patience))
	l.inspect()
	add(leaky, api.SubjectWatch+"new", 300)
	if !b.Interest(api.SubjectWatch + "new299") {
		t.Error("the connection stays restricted")
	}
}

// socketDialer keeps the socket of a connection, so that a test decides what shares a write.
type socketDialer struct{ net.Conn }

func (d *socketDialer) Dial(network, address string) (_ net.Conn, err error) {
	d.Conn, err = net.Dial(network, address)
	return d.Conn, err
}

func TestOnlyLoopsOfInboxesArePaced(t *testing.T) {
	for name, c := range map[string]struct {
		prefix, request string
		held, share     int
		paced           bool
	}{
		"accepted":         {"_INBOX.", "", 2 * inboxesUnpaced, MaxSubscriptions, true},
		"refused":          {"_INBOX.", "", 2 * inboxesUnpaced, inboxesUnpaced, true},
		"few":              {"_INBOX.", "", inboxesUnpaced, MaxSubscriptions, false},
		"watches":          {api.SubjectWatch, "", 2 * inboxesUnpaced, inboxesUnpaced, false},
		"KeyValue watches": {"_INBOX.", "PUB kv.get.a 0\r\n\r\n", 2 * inboxesUnpaced, MaxSubscriptions, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, socket := startClient(t, users("7").config("a")), new(socketDialer)
			l := &inboxLimiter{srv: b.server.srv, shares: &b.logins.shares, subscriptionsMax: MaxSubscriptions, share: c.share}
			nc := dial(t, b, as("7"), nats.SetCustomDialer(socket), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			for i := range c.held {
				must.Get(nc.ChanSubscribe(fmt.Sprint(c.prefix, i), make(chan *nats.Msg)))
			}
			must.OK(t, nc.FlushTimeout(patience))
			must.OK(t, nc.FlushTimeout(patience)) // a read without subscriptions
			l.inspect()
			conn := b.server.srv.GetClient(must.Get(nc.GetClientID()))
			burst := strings.Repeat("SUB "+c.prefix+"a 0\r\n"+c.request, 2*inboxBurst)
			mustEventually(t, "the verdict on a burst", func() bool { // a PONG may replace it as the last read
				if n, _ := natsx.LastRead(conn); n >= 2*inboxBurst && (len(l.flooding()) > 0) == c.paced {
					return true
				}
				must.Get(io.WriteString(socket, burst))
				return false
			})
			mustEventually(t, "the end of the pacing", func() bool { return nc.FlushTimeout(patience) == nil && len(l.flooding()) == 0 })
		})
	}
}
