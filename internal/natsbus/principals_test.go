package natsbus

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// onRoutes starts servers with the same directory and waits until all are connected.
func onRoutes(t *testing.T, d *directory, names ...string) (all []*ClientBus) {
	t.Helper()
	var routes []string
	for _, name := range names {
		b := startClient(t, d.config(name, routes...))
		all, routes = append(all, b), append(routes, b.RouteAddress())
	}
	for _, b := range all {
		mustEventually(t, "the routes", func() bool { return b.Routes() == len(all)-1 })
	}
	return all
}

// A principal's requests are answered like those of anonymous clients: by any node, or
// where AnswerAt says.
func TestPrincipalsAreAnsweredAlike(t *testing.T) {
	d := users("7", "")
	buses := onRoutes(t, d, "a", "b", "c")
	serve := func(b *ClientBus, before, name string) {
		nc := service(t, b)
		for _, s := range []string{"kv.get.>", "kv.range", As("*") + "kv.get.>", As("*") + "kv.range", SubjectUnknown + ">"} {
			if before == "" || !strings.HasPrefix(s, SubjectUnknown) {
				subscribe(t, nc, before+s, "q", func(m *nats.Msg) {
					principal, subject := Sender(strings.TrimPrefix(strings.TrimPrefix(m.Subject, before), SubjectUnknown))
					_ = m.Respond([]byte(name + " " + principal + " " + subject))
				})
			}
		}
	}
	serve(buses[2], "", "any")
	for _, name := range []string{"a", "b"} {
		serve(buses[name[0]-'a'], At(name), name)
	}
	for _, principal := range []string{"", "7"} {
		nc := dial(t, buses[0], as(principal))
		is := func(subject, server string) {
			t.Helper()
			want := server + " " + principal + " " + subject
			mustEventually(t, want, func() bool {
				m, err := nc.Request(subject, nil, patience)
				return err == nil && string(m.Data) == want // others know of a subscription a moment later
			})
		}
		for _, server := range []string{"", "a", "b", ""} {
			must.OK(t, buses[0].AnswerAt([]string{"kv.get.>", "kv.range"}, server))
			if server == "" {
				server = "any"
			}
			is("kv.get.db.primary", server)
			is("kv.range", server)
		}
		for _, subject := range []string{"kv.frobnicate.x", "kv.get", "kv.range.x", "kv.a.%.~"} {
			is(subject, "any")
		}
		if _, err := nc.Request("kv.put.x", nil, patience); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("%q asks while nobody serves: %v", principal, err)
		}
	}
}

// Anonymous clients can neither ask for a principal nor see what it asks and gets, on any
// subject, with any wildcard, in any way in which a subject can be given.
func TestAnonymousStaysOutOfPrincipals(t *testing.T) {
	t.Parallel()
	d := users("7", "")
	buses := onRoutes(t, d, "a", "b")
	inside, victim := service(t, buses[0]), dial(t, buses[1], as("7"))
	for _, s := range []string{"kv.get.>", As("*") + "kv.get.>", As("*") + "kv.list", At("a") + "kv.get.>", At("a") + As("*") + "kv.get.>"} {
		subscribe(t, inside, s, "q", func(m *nats.Msg) { _ = m.Respond([]byte("secret")) })
	}
	mustEventually(t, "the victim is answered", func() bool {
		_, err := victim.Request("kv.get.victims", nil, patience)
		return err == nil
	})
	heard := make(chan string, 10_000)
	subscribe(t, inside, ">", "", func(m *nats.Msg) { heard <- m.Subject })
	victims := func(s string) bool {
		for _, before := range []string{accounts.SubjectAs, accounts.SubjectAt + "61." + accounts.SubjectAs, SubjectUnknown + accounts.SubjectAs, accounts.SubjectReply + "abcdef", accounts.SubjectReply + "*"} {
			if strings.HasPrefix(s, before) {
				return !strings.HasSuffix(s, ".victims") // it asks for itself
			}
		}
		return false
	}
	ignore := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	for _, server := range []string{"", "a"} {
		for i, b := range buses {
			must.OK(t, b.AnswerAt([]string{"kv.get.>"}, server))
			for len(heard) > 0 {
				<-heard
			}
			nc := dial(t, b, ignore)
			for _, subject := range []string{"kvas.7.kv.get.x", "kvas.7.kv.put.x", "kvas.7.kv.frobnicate", "kvas.*.kv.get.x", "kvas.7.>", "kvas.>",
				"*.7.kv.get.x", ">", At("a") + "kvas.7.kv.get.x", At("a") + "kvas.7.kv.put.x", "kvat.*.kvas.7.kv.get.x", "kvunknown.kvas.7.kv.get.x",
				"_R_.abcdef.abcdef", "_R_.*.*", Relay("a", "ordered")} {
				must.OK(t, nc.Publish(subject, nil))
				// The answer goes to a subject that the client chooses, and so could a trace.
				m := &nats.Msg{Subject: "kv.get.mine", Reply: subject, Header: nats.Header{"Nats-Trace-Dest": {subject}}}
				_ = nc.PublishMsg(m) // some are refused
				must.OK(t, nc.PublishRequest("kv.get.mine", subject, nil))
			}
			end := fmt.Sprint("end.", server, i)
			answer(t, nc, "kv.get.last") // the service has answered all before it
			must.OK(t, errors.Join(nc.Publish(end, nil), nc.Flush(), inside.Publish(end, nil), inside.Flush()))
			for ends := 0; ends < 2; {
				switch s := first(t, heard); {
				case s == end:
					ends++
				case victims(s):
					t.Errorf("server %d, answered at %q: an anonymous client made %s", i, server, s)
				}
			}
		}
	}
	var spies []*nats.Conn
	spied := make(chan *nats.Msg, 100_000)
	for _, b := range buses {
		for _, subject := range []string{">", "*.>", "*.*.>", "*.*.*", "*.7.kv.>", "*.*.kv.get.x", "kvas.>", "kvas.7.kv.get.x", "kvat.>", "*.*.kvas.>",
			"_R_.>", "_R_.*.*", "kvunknown.>"} {
			spy := dial(t, b, ignore)
			listen(t, spy, subject, "", spied)
			listen(t, spy, subject, "q", spied)
			spies = append(spies, spy)
		}
	}
	for range 100 {
		if got := answer(t, victim, "kv.get.victims") + answer(t, victim, "kv.list"); got != "secretsecret" {
			t.Fatalf("the victim got %q", got)
		}
	}
	settle(t, inside, buses, as(""))
	for _, m := range all(t, spied, spies...) {
		if strings.HasPrefix(m.Subject, accounts.SubjectAs) || strings.Contains(m.Subject, "kv.get") || string(m.Data) == "secret" {
			t.Errorf("an anonymous client on %s heard %s %s", m.Sub.Subject, m.Subject, m.Data)
		}
	}
}

// listen subscribes so that all that came before a Flush is in the channel after it.
func listen(t *testing.T, nc *nats.Conn, subject, queue string, to chan *nats.Msg) {
	t.Helper()
	must.OK(t, must.Err(nc.ChanQueueSubscribe(subject, queue, to)))
	must.OK(t, nc.Flush())
}

// settle returns when the publisher's server knows of all subscriptions made before, and all
// servers have delivered what the publisher sent before. That takes a round trip from each
// server: a request follows its subscriptions, and the reply follows the publisher's messages.
// An event alone proves neither, since it may be an earlier one or match an older subscription.
func settle(t *testing.T, publisher *nats.Conn, buses []*ClientBus, how nats.Option) {
	t.Helper()
	subject := "$SRV.settle." + nuid.Next() // every client may send requests there
	subscribe(t, publisher, subject, "", func(m *nats.Msg) { _ = m.Respond([]byte("settled")) })
	for _, b := range buses {
		witness, replies := dial(t, b, how), make(chan *nats.Msg, 100_000)
		inbox := witness.NewInbox()
		listen(t, witness, inbox, "", replies)
		mustEventually(t, "the publisher's reply", func() bool { // the server may not know of its subscription yet
			must.OK(t, errors.Join(witness.PublishRequest(subject, inbox, nil), witness.Flush()))
			for len(replies) > 0 {
				if string((<-replies).Data) == "settled" {
					return true
				}
			}
			return false
		})
	}
}

// all is what the clients were sent.
func all(t *testing.T, heard chan *nats.Msg, clients ...*nats.Conn) (msgs []*nats.Msg) {
	t.Helper()
	for _, nc := range clients {
		must.OK(t, nc.Flush())
	}
	for len(heard) > 0 {
		msgs = append(msgs, <-heard)
	}
	return msgs
}

// A principal sees nothing of another: no request, no answer, no inbox; and it cannot
// make anything that looks like the other's or like an event.
func TestPrincipalsAreApart(t *testing.T) {
	d := users("7", "8", "")
	buses := onRoutes(t, d, "a", "b")
	inside := service(t, buses[0])
	subscribe(t, inside, As("*")+"kv.>", "q", func(m *nats.Msg) { _ = m.Respond([]byte("to " + m.Subject)) })
	spied := make(chan *nats.Msg, 100_000)
	var spies []*nats.Conn
	for _, b := range buses {
		nc := dial(t, b, as("8"), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		spies = append(spies, nc)
		for _, subject := range []string{">", "*.>", "kv.>", "kvas.>", "_R_.>", "_INBOX.>", "kvwatch.>"} {
			listen(t, nc, subject, "", spied)
		}
	}
	victim := dial(t, buses[1], as("7"))
	mustEventually(t, "the victim is answered", func() bool {
		_, err := victim.Request("kv.get.x", nil, patience)
		return err == nil
	})
	asked := make(chan string, 10_000)
	subscribe(t, inside, ">", "", func(m *nats.Msg) {
		if !strings.HasPrefix(m.Subject, accounts.SubjectReply) {
			asked <- m.Subject
		}
	})
	events := make(chan *nats.Msg, 100_000)
	listen(t, victim, "kvwatch.>", "", events)
	for range 200 {
		if got := answer(t, victim, "kv.get.mine"); got != "to kvas.7.kv.get.mine" {
			t.Fatalf("the victim got %q", got)
		}
	}
	for _, nc := range spies {
		for _, subject := range []string{"kvas.7.kv.put.x", "kvwatch.x", At("a") + "kvas.7.kv.put.x", "_R_.a.b", "*.7.kv.put.x", "kvunknown.kvas.7.kv.x"} {
			forged := &nats.Msg{Subject: "kv.get.x", Reply: subject, Data: []byte("forged"), Header: nats.Header{
				"Nats-Request-Info": {`{"acc":"7"}`}, "Nats-Trace-Dest": {subject},
			}}
			must.OK(t, errors.Join(nc.Publish(subject, []byte("forged")), nc.PublishRequest("kv.get.x", subject, nil), nc.PublishMsg(forged)))
		}
		if got := answer(t, nc, "kv.get.last"); got != "to kvas.8.kv.get.last" {
			t.Errorf("the other got %q", got)
		}
	}
	settle(t, inside, buses, as("8"))
	for _, m := range all(t, events, victim) {
		t.Errorf("the victim heard the event %s %s", m.Subject, m.Data)
	}
	for len(asked) > 0 {
		if s := <-asked; strings.HasPrefix(s, "kvas.7.") && s != "kvas.7.kv.get.mine" && s != "kvas.7.kv.get.x" {
			t.Errorf("somebody else made %s", s)
		}
	}
	for _, m := range all(t, spied, spies...) {
		if strings.Contains(m.Subject+string(m.Data), "kvas.7") || string(m.Data) == "forged" {
			t.Errorf("a principal on %s heard %s %s", m.Sub.Subject, m.Subject, m.Data)
		}
	}
}

// A principal gets the events that it may see, whatever it subscribes to.
func TestEventsOfAPrincipal(t *testing.T) {
	d := users("all")
	d.set("some", Client{Principal: "some", Allow: []string{"kvwatch.a.>", "kvprogress"}})
	d.set("most", Client{Principal: "most", Allow: []string{"kvwatch.>"}, Deny: []string{"kvwatch.~.>"}})
	buses := onRoutes(t, d, "a", "b")
	publisher := service(t, buses[1])
	for principal, want := range map[string]map[string]string{
		"all":  {"kvwatch.>": "kvwatch.a.x kvwatch.b.x kvwatch.~.x", "kvwatch.*.x": "kvwatch.a.x kvwatch.b.x kvwatch.~.x", "kvtail.under": "kvtail.under", "kvprogress": "kvprogress"},
		"some": {"kvwatch.>": "", "kvwatch.*.x": "", "kvwatch.a.>": "kvwatch.a.x", "kvwatch.b.x": "", "kvtail.under": "", ">": "", "kvprogress": "kvprogress"},
		"most": {"kvwatch.>": "kvwatch.a.x kvwatch.b.x", "kvwatch.*.x": "kvwatch.a.x kvwatch.b.x", "kvwatch.~.x": "", "kvprogress": ""},
	} {
		for subject, want := range want {
			nc := dial(t, buses[0], as(principal), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			got := make(chan *nats.Msg, 100_000)
			listen(t, nc, subject, "", got)
			settle(t, publisher, buses, as("all"))
			for _, s := range []string{"kvwatch.a.x", "kvwatch.b.x", "kvwatch.~.x", "kvtail.under", "kvprogress"} {
				must.OK(t, publisher.Publish(s, nil))
			}
			settle(t, publisher, buses, as("all"))
			var subjects []string
			for _, m := range all(t, got, nc) {
				subjects = append(subjects, m.Subject)
			}
			if strings.Join(subjects, " ") != want {
				t.Errorf("%s on %s got %q, want %q", principal, subject, subjects, want)
			}
		}
	}
}

// Service discovery has several answers, for principals too.
func TestDiscoveryForPrincipals(t *testing.T) {
	buses := onRoutes(t, users("7"), "a", "b")
	for _, b := range buses {
		must.OK(t, must.Err(Announce(service(t, b), ServiceInfo{Name: "kvorum", ID: b.cfg.Name}, func() []EndpointStats { return nil })))
	}
	nc := dial(t, buses[0], as("7"))
	kv, err := buses[0].server.NATS.LookupAccount(accounts.KV)
	must.OK(t, err)
	// Announce does not flush, so the local subscription may arrive after the remote one.
	mustEventually(t, "both subscriptions", func() bool { return kv.Interest("$SRV.PING") == 2 })
	if got := ask[micro.Ping](t, nc, "$SRV.PING", 2); got[0].ID == got[1].ID {
		t.Errorf("answers of %s twice", got[0].ID)
	}
}

// Only the connection that answers nothing can ask for a principal.
func TestDelegate(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	mirror(t, b)
	nc, err := b.Delegate()
	must.OK(t, err)
	if got := answer(t, nc, As("7")+api.SubjectRange); got != "kvas.7.kv.range" {
		t.Errorf("asks on %s", got)
	}
	denied := make(chan error, 1)
	inside := service(t, b)
	inside.SetErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { denied <- err })
	must.OK(t, inside.Publish(As("7")+api.SubjectRange, nil))
	if err := first(t, denied); !errors.Is(err, nats.ErrPermissionViolation) {
		t.Errorf("who answers can ask for a principal: %v", err)
	}
}
