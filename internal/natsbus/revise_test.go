package natsbus

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// Revise ends the connections of those who lost something, and of nobody else.
func TestRevise(t *testing.T) {
	client := func(p string, since uint64, allow ...string) Client {
		return Client{Principal: p, Since: since, Allow: allow}
	}
	d := &directory{clients: map[string]Client{
		"": {}, "same": client("same", 1, "kvwatch.a.>"), "gains": client("gains", 1, "kvwatch.a.>"), "loses": client("loses", 1, "kvwatch.a.>", "kvwatch.b.>"),
		"narrowed": client("narrowed", 1, "kvwatch.>"), "renewed": client("renewed", 1, "kvwatch.>"), "deleted": client("deleted", 1, "kvwatch.>"),
	}}
	b := startClient(t, d.config("a"))
	mirror(t, b)
	closed := make(chan string, 100)
	conns := map[string]*nats.Conn{}
	for p := range d.clients {
		conns[p] = dial(t, b, as(p), nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { closed <- p }))
	}
	asked := map[string]int{}
	revise := func() {
		b.Revise(func(p string) (Client, bool) {
			asked[p]++
			return d.now(p)
		})
	}
	revise()
	d.set("gains", Client{Principal: "gains", Since: 1, Allow: []string{"kvwatch.>"}, Deny: []string{"kvwatch.~.>"}})
	d.set("loses", client("loses", 1, "kvwatch.a.>"))
	d.set("narrowed", Client{Principal: "narrowed", Since: 1, Allow: []string{"kvwatch.>"}, Deny: []string{"kvwatch.~.>"}})
	d.set("renewed", client("renewed", 2, "kvwatch.>"))
	delete(d.clients, "deleted")
	revise()
	ended := func(want ...string) {
		t.Helper()
		left := map[string]bool{}
		for range want {
			left[first(t, closed)] = true
		}
		for _, p := range want {
			if !left[p] {
				t.Errorf("%v were ended, %q was not", left, p)
			}
			delete(conns, p)
		}
		for p, nc := range conns {
			if got := answer(t, nc, "kv.get.x"); got != As(p)+"kv.get.x" {
				t.Errorf("%q asks on %s", p, got)
			}
		}
	}
	ended("loses", "narrowed", "renewed", "deleted")
	for p, n := range asked {
		if n != 2 {
			t.Errorf("asked %d times about %q", n, p)
		}
	}
	// What a connection got at login counts, not what it was given since.
	d.set("gains", client("gains", 1, "kvwatch.a.>"))
	delete(d.clients, "") // users count from now on
	revise()
	ended("", "gains")
	if info := infoOf(t, b); info["auth_required"] != true {
		t.Errorf("clients are not told to log in: %v", info)
	}
	d.set("", Client{})
	revise()
	if got := answer(t, dial(t, b), "kv.get.x"); got != "kv.get.x" {
		t.Errorf("an anonymous client asks on %s once users do not count again", got)
	}
	if err := b.SetRoutes(nil); err != nil {
		t.Error(err)
	}
	delete(d.clients, "")
	revise()
	if asked["deleted"] != 2 {
		t.Error("asked about a principal that is not connected")
	}
	if nc, err := nats.Connect(b.URL()); !errors.Is(err, nats.ErrAuthorization) {
		nc.Close()
		t.Errorf("an anonymous client: %v", err)
	}
}

// Between a change and its revision, clients may log in with more or less than others have.
func TestReviseAfterALaterLogin(t *testing.T) {
	more, less := Client{Principal: "7", Allow: accounts.Events}, Client{Principal: "7"}
	for _, order := range [][]Client{{more, less}, {less, more}} {
		d := users()
		b := startClient(t, d.config("a"))
		closed := make(chan struct{}, 2)
		for _, client := range order {
			d.set("7", client)
			dial(t, b, as("7"), nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { closed <- struct{}{} }))
		}
		d.set("7", less)
		b.Revise(d.now)
		first(t, closed)
	}
}

// A login that was judged before a revision is judged again, however late it ends.
func TestLoginDuringRevision(t *testing.T) {
	judged, goOn := make(chan struct{}), make(chan struct{})
	var deleted atomic.Bool
	cfg := clientConfig("a", "127.0.0.1:0")
	cfg.Login = func(Credentials) (Client, error) {
		if deleted.Load() {
			return Client{}, api.Errorf(api.KindLoginFailed, "no such user")
		}
		close(judged)
		<-goOn
		return Client{Principal: "7"}, nil
	}
	b := startClient(t, cfg)
	result := make(chan error)
	go func() {
		nc, err := nats.Connect(b.URL(), nats.Timeout(patience))
		if err == nil {
			nc.Close()
		}
		result <- err
	}()
	first(t, judged)
	deleted.Store(true)
	b.Revise(func(string) (Client, bool) { return Client{}, false })
	close(goOn)
	if err := first(t, result); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("a deleted user connects: %v", err)
	}
}

// Users change all the time while many log in: at the end, nobody is connected who may not be.
func TestReviseUnderLogins(t *testing.T) {
	const clients, logins = 40, 2000
	d := users("7")
	b := startClient(t, d.config("a"))
	for range clients {
		dial(t, b, as("7"), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(1), nats.ReconnectJitter(0, 0),
			nats.IgnoreAuthErrorAbort(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	}
	for i := uint64(0); d.count() < logins; i++ {
		d.set("7", Client{Principal: "7", Since: i})
		b.Revise(d.now)
	}
	d.mu.Lock()
	delete(d.clients, "7")
	d.mu.Unlock()
	b.Revise(d.now)
	if left := b.logins.Connections.Traffic("7", false); len(left) > 0 {
		t.Errorf("%d are still connected", len(left))
	}
}

// BenchmarkRevise ends a thousand connections.
func BenchmarkRevise(b *testing.B) {
	d := users("7")
	bus, err := StartClient(d.config("a"))
	must.OK(b, err)
	defer bus.Close()
	for i := range uint64(b.N) {
		b.StopTimer()
		for range 1000 {
			nc, err := nats.Connect(bus.URL(), as("7"), nats.NoReconnect())
			must.OK(b, err)
			must.OK(b, must.Err(nc.Subscribe(fmt.Sprint("kvwatch.", i), func(*nats.Msg) {})))
		}
		b.StartTimer()
		d.set("7", Client{Principal: "7", Since: i + 2, Allow: accounts.Events})
		bus.Revise(d.now)
		if n := len(bus.logins.Connections.Traffic("7", false)); n > 0 {
			b.Fatalf("%d are left", n)
		}
	}
}

// The server has read a request of a connection that Revise then closes.
func TestReviseRefusesWhatWasAlreadyRead(t *testing.T) {
	d := &directory{clients: map[string]Client{"7": {Principal: "7", Since: 1}}}
	b := startClient(t, d.config("a"))
	outcomes, goOn := make(chan string, 2), make(chan struct{})
	subscribe(t, service(t, b), As("*")+"kv.>", "q", func(*nats.Msg) { outcomes <- "served" })
	b.OnRefusal(func(r Refusal) { // it runs in the goroutine that reads the connection
		outcomes <- "refused " + r.Subject
		<-goOn
	})
	conn := must.In(t).Get(net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://")))
	defer conn.Close()
	var options nats.Options
	must.OK(t, as("7")(&options))
	must.In(t).Get(fmt.Fprintf(conn, "CONNECT {\"verbose\":false,\"user\":%q,\"pass\":%q}\r\nPUB kvwatch.a 0\r\n\r\nPUB kv.put.a 0\r\n\r\n", options.User, options.Password))
	must.Equal(t, first(t, outcomes), "refused kvwatch.a")

	d.set("7", Client{Principal: "7", Since: 2})
	b.Revise(d.now)
	close(goOn)
	must.Equal(t, first(t, outcomes), "refused kv.put.a")
}
