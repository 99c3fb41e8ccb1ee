package natsbus

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/tests/harness"
)

// far runs the NATS server of another site as a leaf node of a bus, and returns a client of it.
func far(t *testing.T, b *ClientBus, user string, c *tls.Config) *nats.Conn {
	t.Helper()
	hub := &url.URL{Host: b.cfg.Doors.Leaf}
	if user != "" {
		hub.User = url.UserPassword(user, "secret of "+user)
	}
	srv := natstest.Start(t, &server.Options{
		LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{hub}, TLSConfig: c, TLS: c != nil}}, ReconnectInterval: 10 * time.Millisecond},
	})
	return connect.NATS(t, srv.ClientURL())
}

// bystander is a server with a leaf door that user 7 may only see a part of the events of,
// and where users count or not.
func bystander(t *testing.T, count bool) (*directory, *ClientBus) {
	t.Helper()
	d := users("7")
	d.set("7", Client{Principal: "7", Since: 1, Allow: []string{"kvwatch.db.>"}, Deny: []string{"kvwatch.db.secret.>"}})
	cfg := d.config("a")
	if !count {
		cfg.Login = nil
	}
	cfg.Doors.Leaf = harness.FreePorts(t, 1)[0]
	b := startClient(t, cfg)
	mirror(t, b)
	return d, b
}

// publishAll publishes events of which user 7 may see the first and the last.
func publishAll(t *testing.T, b *ClientBus) {
	t.Helper()
	nc := service(t, b)
	for _, s := range []string{"kvwatch.db.first", "kvwatch.db.secret.x", "kvwatch.other.x", "kvtail.under.other", "_INBOX.others.x", "kvwatch.db.last"} {
		must.OK(t, nc.Publish(s, nil))
	}
}

// until is what arrives up to the last event.
func until(t *testing.T, events <-chan *nats.Msg) (subjects string) {
	t.Helper()
	for subject := ""; subject != "kvwatch.db.last"; subjects += subject + " " {
		subject = first(t, events).Subject
	}
	return subjects
}

// The clients of a leaf node ask, and see events, as the user whom it logs in as; and as
// nobody in particular where authentication is disabled.
func TestLeafNodes(t *testing.T) {
	const all = "kvwatch.db.first kvwatch.db.secret.x kvwatch.other.x kvwatch.db.last "
	for _, c := range []struct {
		users         bool
		user, as, see string
	}{{true, "7", "7", "kvwatch.db.first kvwatch.db.last "}, {false, "", accounts.PrincipalLeaf, all}} {
		t.Run("users="+fmt.Sprint(c.users), func(t *testing.T) {
			_, b := bystander(t, c.users)
			nc := far(t, b, c.user, nil)
			events := make(chan *nats.Msg, 1000)
			listen(t, nc, "kvwatch.>", "", events)
			listen(t, nc, "kvwatch.other.x", "", make(chan *nats.Msg, 1000)) // ends nothing
			mustEventually(t, "requests are answered", func() bool {
				m, err := nc.Request("kv.get.x", nil, time.Second)
				return err == nil && string(m.Data) == As(c.as)+"kv.get.x"
			})
			publishAll(t, b)
			if got := until(t, events); got != c.see {
				t.Errorf("it sees %q, want %q", got, c.see)
			}
		})
	}
}

// A leaf node that nobody may be is refused, and one whose user loses a right starts over.
func TestLeafNodesLoseTheirRights(t *testing.T) {
	d, b := bystander(t, true)
	stranger, nc := far(t, b, "8", nil), far(t, b, "7", nil)
	events := make(chan *nats.Msg, 1000)
	listen(t, nc, "kvwatch.>", "", events)
	answered := func() bool { // a request that is under way when the line breaks is lost
		_, err := nc.Request("kv.get.x", nil, time.Second)
		return err == nil
	}
	mustEventually(t, "requests are answered", answered)
	if _, err := stranger.Request("kv.get.x", nil, patience); err == nil {
		t.Error("a leaf node is let in with a wrong password")
	}
	d.set("7", Client{Principal: "7", Since: 1, Allow: []string{"kvwatch.db.last"}})
	b.Revise(d.now)
	mustEventually(t, "it is back", func() bool { return answered() && b.server.NATS.NumLeafNodes() == 1 })
	publishAll(t, b)
	if got := until(t, events); got != "kvwatch.db.last " {
		t.Errorf("it still sees %q", got)
	}
}

// A program that only claims to be a NATS server, whatever it says of itself, gets and sends
// no more than its user may.
func TestLeafNodesCannotLie(t *testing.T) {
	for _, claim := range []string{`"hub":true`, `"is_hub":true`, `"is_hub":true,"isolate":true`, `"cluster":"x"`, `"deny_pub":["x"]`} {
		t.Run(claim, func(t *testing.T) {
			_, b := bystander(t, true)
			heard := make(chan *nats.Msg, 1000)
			victim := dial(t, b, as("7"))
			listen(t, victim, "_INBOX.>", "", heard)
			inside := make(chan *nats.Msg, 1000)
			listen(t, service(t, b), ">", "", inside)
			c, err := net.Dial("tcp", b.cfg.Doors.Leaf)
			must.OK(t, err)
			defer c.Close()
			say := func(format string, args ...any) {
				must.OK(t, must.Err(fmt.Fprintf(c, format+"\r\n", args...)))
			}
			say(`CONNECT {"user":"7","pass":"secret of 7","headers":true,"name":"x","version":"2.15.2","compression":"not supported",%s}`, claim)
			for _, s := range []string{">", "kvwatch.>", "*.other.*", "_R_.>", "kvas.>"} {
				say("LS+ %s", s)
			}
			say("PING")
			in := bufio.NewScanner(c)
			for in.Scan() && in.Text() != "PONG" {
			}
			publishAll(t, b)
			got := ""
			for !strings.Contains(got, "db.last") && in.Scan() {
				if op, rest, _ := strings.Cut(in.Text(), " "); strings.HasSuffix(op, "MSG") {
					got += strings.Fields(rest)[0] + " "
				}
			}
			if got != "kvwatch.db.first kvwatch.db.last " {
				t.Errorf("it sees %q", got)
			}
			for first(t, inside).Subject != "kvwatch.db.last" { // what this test has published
			}
			say("LMSG kv.get.own 0\r\n")
			for _, s := range []string{"kvas.8.kv.get.x", "kvwatch.db.x", "_R_.x.y", "kvunknown.kvas.8.x"} {
				_, _ = fmt.Fprintf(c, "LMSG %s 0\r\n\r\n", s) // it may be thrown out
			}
			for m := first(t, inside); m.Subject != "kvas.7.kv.get.own"; m = first(t, inside) {
				t.Errorf("it sends %s", m.Subject)
			}
			if _, err := victim.Request("kv.get.end", nil, patience); err != nil {
				t.Error(err)
			}
			for m := first(t, inside); m.Subject != "kvas.7.kv.get.end"; m = first(t, inside) {
				if !strings.HasPrefix(m.Subject, "_R_.") || len(m.Data) == 0 {
					t.Errorf("it sends %s", m.Subject)
				}
			}
		})
	}
}
