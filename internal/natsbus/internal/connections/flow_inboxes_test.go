package connections

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

// subscribe adds n subscriptions, and returns how many of them the server has accepted.
func (b *bus) subscribe(t *testing.T, nc *nats.Conn, prefix string, n int) (subs []*nats.Subscription, accepted int) {
	before := b.srv.NumSubscriptions()
	for i := range n {
		subs = append(subs, must.In(t).Get(nc.ChanSubscribe(fmt.Sprint(prefix, i), make(chan *nats.Msg))))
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
	b.step(flowPollMax, 2700)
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
	b.step(flowPollMax, 200)
	if _, accepted := b.subscribe(t, leaky, api.SubjectWatch, 300); accepted != 300 {
		t.Error("the connection stays restricted")
	}
}
