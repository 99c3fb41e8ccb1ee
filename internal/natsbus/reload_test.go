package natsbus

import (
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// While a server's routes change, nothing happens to principals: their connections,
// subscriptions and requests stay, those that take long and those that are only being
// logged in as well.
func TestPrincipalsStayWhileRoutesChange(t *testing.T) {
	t.Parallel()
	const rounds = 100
	d := users("7", "8")
	judged, goOn := make(chan struct{}), make(chan struct{})
	cfg := d.config("a")
	cfg.Login = func(c Credentials) (Client, error) {
		if c.User == "8" {
			close(judged)
			<-goOn
		}
		return d.login(c)
	}
	a, b := startClient(t, cfg), startClient(t, clientConfig("b", ""))
	lost := make(chan error, 100)
	note := nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { lost <- err })
	client, publisher := dial(t, a, as("7"), note), service(t, b)
	events := make(chan *nats.Msg, 100_000)
	listen(t, client, "kvwatch.>", "", events)
	slow := make(chan *nats.Msg, 1)
	subscribe(t, service(t, a), At("a")+As("*")+"kv.lock.>", "", func(m *nats.Msg) { slow <- m })
	mirror(t, a)
	must.OK(t, a.AnswerAt([]string{"kv.lock.>"}, "a"))
	must.OK(t, a.SetRoutes([]string{b.RouteAddress()}))
	settle(t, publisher, []*ClientBus{a}, as("7"))

	locked := make(chan string, 1)
	go func() {
		m, err := client.Request("kv.lock.x", nil, patience)
		if err != nil {
			locked <- err.Error()
			return
		}
		locked <- string(m.Data)
	}()
	asked := first(t, slow)
	connected := make(chan error, 1)
	var late *nats.Conn
	go func() {
		var err error
		late, err = nats.Connect(a.URL(), as("8"), nats.Timeout(patience), note)
		connected <- err
	}()
	first(t, judged)
	for range 3 {
		must.OK(t, a.SetRoutes([]string{b.RouteAddress()}))
	}
	close(goOn) // soon: the server sends a PING after two seconds, which the client does not expect yet
	if err := first(t, connected); err != nil {
		t.Fatalf("the long login: %v", err)
	}
	defer late.Close()

	stop, stopped := make(chan struct{}), make(chan error)
	go func() {
		for on := false; ; on = !on {
			select {
			case <-stop:
				stopped <- nil
				return
			default:
			}
			routes := []string{b.RouteAddress()}
			if on {
				routes = append(routes, a.RouteAddress())
			}
			if err := a.SetRoutes(routes); err != nil {
				stopped <- err
				return
			}
			runtime.Gosched() // requests need the processor, too, if there is only one
		}
	}()
	for i := range rounds {
		must.OK(t, errors.Join(publisher.Publish(fmt.Sprint("kvwatch.", i), nil), publisher.Flush()))
		if got := answer(t, client, "kv.get.x"); got != "kvas.7.kv.get.x" {
			t.Fatalf("asks on %s", got)
		}
		if got := answer(t, dial(t, a, as("7")), "kv.get.x"); got != "kvas.7.kv.get.x" { // who comes meanwhile
			t.Fatalf("asks on %s", got)
		}
	}
	close(stop)
	must.OK(t, <-stopped)
	must.OK(t, asked.Respond([]byte("it is yours")))
	if got := first(t, locked); got != "it is yours" {
		t.Errorf("the long request: %s", got)
	}
	if got := answer(t, late, "kv.get.x"); got != "kvas.8.kv.get.x" {
		t.Errorf("after the long login, asks on %s", got)
	}
	settle(t, publisher, []*ClientBus{a}, as("7"))
	got := all(t, events, client)
	for i, m := range got {
		if m.Subject != fmt.Sprint("kvwatch.", i) {
			t.Fatalf("event %s came in place %d", m.Subject, i)
		}
	}
	if len(got) != rounds || len(lost) > 0 {
		t.Errorf("%d events came, %d connections were lost", len(got), len(lost))
	}
}
