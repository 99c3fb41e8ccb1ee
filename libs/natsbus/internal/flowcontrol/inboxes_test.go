package flowcontrol

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// subscribe adds n subscriptions, and returns how many of them the server has accepted.
func (b *bus) subscribe(t *testing.T, nc *nats.Conn, prefix string, n int) (subs []*nats.Subscription, accepted int) {
	before := b.srv.NumSubscriptions()
	for i := range n {
		subs = append(subs, must.Get(nc.ChanSubscribe(fmt.Sprint(prefix, i), make(chan *nats.Msg))))
	}
	must.OK(t, nc.FlushTimeout(waittest.Timeout))
	return subs, int(b.srv.NumSubscriptions() - before)
}

func TestLeakedInboxesAreRefused(t *testing.T) {
	b := start(t, 1000)
	leaky, _ := b.dial(t, "7")
	sibling, _ := b.dial(t, "7")
	watcher, _ := b.dial(t, "8")
	leaked, _ := b.subscribe(t, leaky, "_INBOX.", 1000)
	b.subscribe(t, sibling, "_INBOX.", 200)
	b.subscribe(t, watcher, api.SubjectWatch, 1500)
	b.step(pollMax, 2700)
	for nc, want := range map[*nats.Conn]int{leaky: 0, sibling: 1, watcher: 1} {
		if _, accepted := b.subscribe(t, nc, "_INBOX.more", 1); accepted != want {
			t.Errorf("%d further subscriptions of %s are accepted", accepted, nc.Opts.User)
		}
	}
	if !errors.Is(leaky.LastError(), nats.ErrMaxSubscriptionsExceeded) {
		t.Errorf("the client is told %v", leaky.LastError())
	}
	for _, sub := range leaked[:200] {
		must.OK(t, sub.Unsubscribe())
	}
	must.OK(t, leaky.FlushTimeout(waittest.Timeout))
	b.step(pollMax, 200)
	if _, accepted := b.subscribe(t, leaky, api.SubjectWatch, 300); accepted != 300 {
		t.Error("the connection stays restricted")
	}
}

// socketDialer keeps the socket of a connection, so that a test decides what shares a write.
type socketDialer struct{ net.Conn }

func (d *socketDialer) Dial(network, address string) (_ net.Conn, err error) {
	d.Conn, err = net.Dial(network, address)
	return d.Conn, err
}

func TestOnlyLoopsOfInboxesArePaused(t *testing.T) {
	const many = 2 * windowMessages
	for name, c := range map[string]struct {
		prefix, request string
		held, share     int
		paused          bool
	}{
		"accepted":         {"_INBOX.", "", many, 2 * many, true},
		"refused":          {"_INBOX.", "", many, many / 2, true},
		"few":              {"_INBOX.", "", windowMessages, many, false},
		"watches":          {api.SubjectWatch, "", many, many / 2, false},
		"KeyValue watches": {"_INBOX.", "PUB kv.get.a 0\r\n\r\n", many, 2 * many, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, socket := start(t, c.share), new(socketDialer)
			nc, conn := b.dial(t, "7", nats.SetCustomDialer(socket))
			b.subscribe(t, nc, c.prefix, c.held)
			must.OK(t, nc.FlushTimeout(waittest.Timeout)) // a read without subscriptions
			burst := strings.Repeat("SUB "+c.prefix+"a 0\r\n"+c.request, 2*inboxBurst)
			eventually(t, "the verdict on a burst", func() bool { // a PONG may replace it as the last read
				subscriptions, _ := natsx.LastRead(conn.client)
				b.uninspected = many
				b.step(patience, 0)
				if subscriptions >= 2*inboxBurst && conn.paused.Load() == c.paused {
					return true
				}
				must.Get(io.WriteString(socket, burst))
				return false
			})
			b.step(patience, 0)
			must.OK(t, nc.FlushTimeout(waittest.Timeout))
			b.step(pollMin, 0)
			if conn.paused.Load() {
				t.Error("the connection is paused again although it has stopped subscribing")
			}
		})
	}
}
