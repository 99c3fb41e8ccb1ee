package natsbus

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

var quiet = nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})

// A request with a custom inbox prefix is answered, or does not arrive.
func TestInboxPrefixes(t *testing.T) {
	d := users("all", "")
	d.set("some", Client{Principal: "some", Allow: []string{"kvwatch.a.>"}, InboxPrefixes: []string{"_INBOX_some", "kvwatch", "_INBOX_*.>", "a b"}})
	cfg := d.config("a")
	cfg.InboxPrefixes = []string{"team.replies"}
	b := startClient(t, cfg)
	mirror(t, b)
	for principal, prefixes := range map[string][]string{"": {"x"}, "all": {"x", "x.y"}, "some": {"_INBOX", "_INBOX_some", "team.replies"}} {
		for _, prefix := range prefixes {
			answer(t, dial(t, b, as(principal), nats.CustomInboxPrefix(prefix)), "kv.get.x")
		}
	}

	arrived := make(chan *nats.Msg, 10)
	listen(t, service(t, b), As("some")+"kv.>", "", arrived)
	refusals := make(chan error, 10)
	report := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err })
	nc := dial(t, b, as("some"), nats.CustomInboxPrefix("unlisted"), report)
	inbox := nc.NewInbox()
	listen(t, nc, inbox, "", make(chan *nats.Msg, 1))
	must.OK(t, errors.Join(nc.PublishRequest("kv.put.x", inbox, nil), nc.Flush()))
	// Another refused subscription does not block a connection.
	other := dial(t, b, as("some"), quiet)
	listen(t, other, "orders.>", "", make(chan *nats.Msg, 1))
	listen(t, other, "kvwatch.b."+strings.Repeat("x", 22), "", make(chan *nats.Msg, 1))
	answer(t, other, "kv.get.last")
	if m := first(t, arrived); m.Subject != As("some")+"kv.get.last" {
		t.Fatalf("%s arrived, and cannot be answered", m.Subject)
	}
	for _, want := range []string{"Subscription", `Publish to "kv.put.x"`} {
		if err := first(t, refusals); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal of %s", err, want)
		}
	}
}

// A reply subject does not let a client send an event to other clients, even of its own principal.
func TestRepliesAreNoEvents(t *testing.T) {
	b := startClient(t, users("7", "").config("a"))
	inside := service(t, b)
	for _, from := range []string{"", As("*")} {
		subscribe(t, inside, from+"kv.get.>", "", WithValidReply(func(m *nats.Msg) { _ = m.Respond([]byte("forged")) }))
	}
	for _, principal := range []string{"", "7"} {
		heard, watcher, nc := make(chan *nats.Msg, 100), dial(t, b, as(principal)), dial(t, b, as(principal))
		for _, subject := range accounts.Events {
			listen(t, watcher, subject, "", heard)
		}
		for _, reply := range []string{"kvwatch.x", "kvtail.under", "kvprogress"} {
			must.OK(t, nc.PublishRequest("kv.get.x", reply, nil))
		}
		answer(t, nc, "kv.get.last")
		for _, m := range all(t, heard, watcher) {
			t.Errorf("principal %q made an event on %s", principal, m.Subject)
		}
	}
}

func TestCheckReply(t *testing.T) {
	for _, s := range []string{"", "_INBOX.a", "_R_.a.b", "_GR_.a.b.c", "kvx.a", "a.kv.put.x", "$INBOX.a"} {
		if err := CheckReply(s); err != nil {
			t.Errorf("%q: %v", s, err)
		}
	}
	for _, s := range []string{"kv.put.x", "kvprogress", "kvprogress.standby", At("a") + "kv.txn", As("7") + "kv.txn", SubjectUnknown + "x", "$KV.b.k", "$JS.ACK.x", "$SRV.PING"} {
		if CheckReply(s) == nil || CheckInboxPrefix(s) == nil {
			t.Errorf("%q is accepted", s)
		}
	}
}

// The reply subscription of imported requests exists before the first client asks.
func TestRepliesArePrimed(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	subs, err := b.server.NATS.Subsz(&server.SubszOptions{Account: accounts.KV, Subscriptions: true})
	must.OK(t, err)
	for _, sub := range subs.Subs {
		if strings.HasPrefix(sub.Subject, accounts.SubjectReply) {
			return
		}
	}
	t.Errorf("no subscription for replies in %v", subs.Subs)
}

// A leaf node's clients may use any inbox, whatever its user may see, and get each event once.
func TestLeafInboxes(t *testing.T) {
	t.Parallel()
	d, b := bystander(t, true)
	d.set("7", Client{Principal: "7", Allow: []string{"kvwatch.db.>", "kvwatch.db.first", "kvwatch.db.secret.>"}})
	nc := connect.NATS(t, far(t, b, "7", nil).ConnectedUrl(), nats.CustomInboxPrefix("anything"))
	heard := make(chan *nats.Msg, 1000)
	listen(t, nc, "*.>", "", make(chan *nats.Msg, 1000))
	listen(t, nc, "kvwatch.>", "", heard)
	mustEventually(t, "an answer", func() bool {
		_, err := nc.Request("kv.get.x", nil, time.Second)
		return err == nil
	})
	publishAll(t, b)
	if got := until(t, heard); strings.Contains(got, "other") {
		t.Errorf("it sees %q", got)
	}
	if _, imports := accounts.Of(Client{Principal: "7", Allow: []string{"a.>", "a.b", "a.c.>", "a", "a"}}, true); strings.Join(imports, " ") != "a a.>" {
		t.Errorf("imports: %q", imports)
	}
}

// One site does not see the requests of another, which may contain passwords.
func TestLeafRequestsStayPrivate(t *testing.T) {
	_, b := bystander(t, true)
	spy, nc := far(t, b, "7", nil), far(t, b, "7", nil)
	heard := make(chan *nats.Msg, 100_000)
	listen(t, spy, ">", "", heard)
	for _, c := range []struct {
		nc      *nats.Conn
		subject string
	}{{spy, "kv.get.own"}, {nc, "kv.auth.login"}} {
		mustEventually(t, "an answer", func() bool {
			_, err := c.nc.Request(c.subject, nil, time.Second)
			return err == nil
		})
	}
	publishAll(t, b)
	if got := until(t, heard); strings.Contains(got, "login") || strings.Contains(got, "other") || strings.Contains(got, "secret") {
		t.Errorf("the other site sees %q", got)
	}
}

// All servers know the smallest limit of a leaf port, while that node runs, and apply it to
// requests from leaf nodes only.
func TestLeafMaxPayload(t *testing.T) {
	d := users("7")
	plain := startClient(t, d.config("a"))
	if got := plain.LeafLimitBelow(api.MaxPayloadBytes); got != 0 {
		t.Errorf("without a leaf port, events are limited to %d", got)
	}
	cfg := d.config("b", plain.RouteAddress())
	cfg.Doors = Doors{Leaf: harness.FreePorts(t, 1)[0], LeafMaxPayload: 200_000}
	b := startClient(t, cfg)
	const want = 3 << 16
	mustEventually(t, "the limit", func() bool { return plain.LeafMaxPayload() == want })
	if fits, over := plain.LeafLimitBelow(want), plain.LeafLimitBelow(want+1); fits != 0 || over != want {
		t.Errorf("at the limit: %d, above it: %d", fits, over)
	}
	limits := make(chan int, 1000)
	subscribe(t, service(t, plain), As("*")+"kv.get.>", "", func(m *nats.Msg) {
		principal, _ := Sender(m.Subject)
		limits <- plain.ReplyLimit(principal, m.Header)
		_ = m.Respond([]byte("x"))
	})
	for nc, want := range map[*nats.Conn]int{far(t, b, "7", nil): want, dial(t, b, as("7")): api.MaxPayloadBytes} {
		mustEventually(t, "an answer", func() bool {
			_, err := nc.RequestMsg(&nats.Msg{Subject: "kv.get.x", Header: nats.Header{server.ClientInfoHdr: {`{"acc":"7"}`}}}, time.Second)
			return err == nil
		})
		got := first(t, limits)
		for len(limits) > 0 {
			got = <-limits
		}
		if got != want {
			t.Errorf("a reply may take %d bytes, want %d", got, want)
		}
	}
	b.Close()
	mustEventually(t, "the end of the limit", func() bool { return plain.LeafLimitBelow(api.MaxPayloadBytes) == 0 })
}

// A hub with a higher max_payload than the nodes' does not lose its link over a large request.
func TestLeafSendsMoreThanClients(t *testing.T) {
	_, b := bystander(t, false)
	srv := natstest.Start(t, &server.Options{MaxPayload: 2 * api.MaxPayloadBytes, LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf)})
	nc := connect.NATS(t, srv.ClientURL())
	mustEventually(t, "an answer", func() bool {
		_, err := nc.Request("kv.get.x", nil, time.Second)
		return err == nil
	})
	must.OK(t, b.SetRoutes(nil)) // reloads the server's options
	if _, err := nc.Request("kv.get.x", make([]byte, api.MaxPayloadBytes+1), patience); err != nil {
		t.Error(err)
	}
}

// A reply that a principal directs to the KeyValue API is told apart from a write.
func TestRepliesAreNoWrites(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	_, got := openRoute(t, b)
	inside := service(t, b)
	must.OK(t, must.Err(Announce(inside, ServiceInfo{Name: "kvorum"}, nil)))
	nc := dial(t, b, as("7"))
	must.OK(t, errors.Join(inside.Flush(), nc.Publish("$KV.b.own", nil), nc.PublishRequest("$SRV.PING", "$KV.b.k", nil)))
	for _, want := range []bool{false, true} {
		if m := first(t, got.messages); m.IsReply() != want {
			t.Errorf("%s with header %q: IsReply is %v", m.Subject, m.Header, !want)
		}
	}
}
