package natsbus

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// subscriber connects as user 7 and subscribes to subjects, which may be refused. It does not reconnect.
func subscriber(t *testing.T, b *ClientBus, subjects ...string) *nats.Conn {
	t.Helper()
	nc := dial(t, b, as("7"), nats.NoReconnect(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	for _, subject := range subjects {
		must.In(t).Get(nc.SubscribeSync(subject))
	}
	must.OK(t, nc.Flush())
	return nc
}

// grant gives user 7 other permissions, and returns how many connections that has closed.
func grant(d *directory, b *ClientBus, client Client) int {
	before := len(b.Connections())
	client.Principal, client.Since = "7", 1
	d.set("7", client)
	b.Revise(d.now)
	return before - len(b.Connections())
}

func TestGrantClosesOnlyTheConnectionsThatItHelps(t *testing.T) {
	d := users("7")
	b := startClient(t, d.config("a"))
	web, both := []string{"kvwatch.web.>"}, []string{"kvwatch.db.>", "kvwatch.web.>"}
	grant(d, b, Client{Allow: web})
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf("kvwatch.other.%050d", i))
	}
	helped, inbox := subscriber(t, b, "kvwatch.other", "kvwatch.db.primary"), subscriber(t, b, "_INBOX_role."+nuid.Next()+".*")
	overflowed, late := subscriber(t, b, append(many, "kvwatch.db.primary")...), subscriber(t, b)
	others := []*nats.Conn{subscriber(t, b, "kvwatch.web.port"), subscriber(t, b, "kvwatch.>", "kv.>")}

	if closed := grant(d, b, Client{Allow: web}); closed != 0 {
		t.Errorf("a change of other users has closed %d connections", closed)
	}
	if closed := grant(d, b, Client{Allow: both}); closed != 2 {
		t.Errorf("a grant has closed %d connections, want 2", closed)
	}
	mustEventually(t, "the refused subscribers are closed", func() bool { return helped.IsClosed() && overflowed.IsClosed() })
	if closed := grant(d, b, Client{Allow: both, InboxPrefixes: []string{"_INBOX_role"}}); closed != 1 {
		t.Errorf("a new role has closed %d connections, want 1", closed)
	}
	mustEventually(t, "the client with the role's inbox is closed", inbox.IsClosed)

	// A new login does not help against a subject that is still denied, or a queue group that NATS reserves.
	must.In(t).Get(others[0].SubscribeSync("kvwatch.other"))
	others = append(others, subscriber(t, b, "kvwatch.db.primary"))
	must.In(t).Get(others[2].QueueSubscribeSync("kvwatch.db.primary", "_sys_"))
	for _, nc := range others {
		must.OK(t, nc.Flush())
	}
	must.In(t).Get(late.SubscribeSync("kvwatch.db.primary"))
	mustEventually(t, "a refusal after the grant closes the connection", late.IsClosed)
	for _, nc := range others {
		must.OK(t, nc.Flush())
	}
}

func TestGrantEndsTheFilterOfWildcards(t *testing.T) {
	d := users("7")
	b := startClient(t, d.config("a"))
	grant(d, b, Client{Allow: accounts.Events, Deny: []string{"kvwatch.~.>"}})
	subscriber(t, b, "kvwatch.>")
	if closed := grant(d, b, Client{Allow: accounts.Events}); closed != 1 {
		t.Errorf("%d connections were closed, want 1", closed)
	}
}

func TestGrantReopensTheLeafLinksThatItWidens(t *testing.T) {
	d, b := bystander(t, true)
	grant(d, b, Client{Allow: []string{"kvwatch.db.>"}})
	nc, events := far(t, b, "7", nil), make(chan *nats.Msg, 1000)
	listen(t, nc, "kvwatch.>", "", events)
	link := func() uint64 {
		mustEventually(t, "the link", func() bool {
			_, err := nc.Request("kv.get.x", nil, time.Second)
			return err == nil && b.Subscribed("kvwatch.db.last")
		})
		return b.Connections()[0].ID
	}
	old := link()
	grant(d, b, Client{Allow: []string{"kvwatch.db.>", "kvwatch.db.first"}, InboxPrefixes: []string{"_INBOX_role"}})
	if link() != old {
		t.Error("a grant without further events has closed the link")
	}
	grant(d, b, Client{Allow: []string{"kvwatch.db.>", "kvwatch.other.x"}})
	mustEventually(t, "the subscription to the new key", func() bool { return b.Subscribed("kvwatch.other.x") })
}

// The server does not list a link between its login and the end of its handshake.
func TestRevisionDuringTheHandshakeOfALeafLink(t *testing.T) {
	d, b := bystander(t, true)
	var once sync.Once
	b.OnLeafLink(func() func(LeafLink) {
		once.Do(func() { grant(d, b, Client{Allow: []string{"kvwatch.other.x"}}) })
		return func(LeafLink) {}
	})
	listen(t, far(t, b, "7", nil), "kvwatch.>", "", make(chan *nats.Msg, 1000))
	mustEventually(t, "the new permissions", func() bool { return b.Subscribed("kvwatch.other.x") && !b.Subscribed("kvwatch.db.first") })
}
