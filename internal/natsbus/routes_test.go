package natsbus

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// While its routes change, a server's clients stay connected, keep their subscriptions
// and are answered where AnswerAt says. Nothing that comes over a route that stays is lost.
func TestClientsStayWhileRoutesChange(t *testing.T) {
	t.Parallel()
	const rounds, events = 20, 50
	a := startClient(t, clientConfig("a", "127.0.0.1:0"))
	b := startClient(t, clientConfig("b", ""))
	c := startClient(t, clientConfig("c", ""))
	lost := make(chan error, 100)
	note := func(_ *nats.Conn, err error) { lost <- err }
	client := dial(t, a, nats.DisconnectErrHandler(note))
	inside, publisher := service(t, a), service(t, b)
	inside.SetDisconnectErrHandler(note)
	answerAs(t, inside, At("a")+"kv.get.>", "", "at a")
	answerAs(t, inside, "kv.get.>", "", "any")
	answerAs(t, inside, SubjectUnknown+">", "", "unknown")
	answerAs(t, publisher, "kv.sync", "", "b")
	must.OK(t, a.AnswerAt([]string{"kv.get.>"}, "a"))
	heard := make(chan string, rounds*events)
	subscribe(t, client, "kvwatch.x", "", func(m *nats.Msg) { heard <- string(m.Data) })
	set := func(addresses ...string) {
		t.Helper()
		must.OK(t, a.SetRoutes(addresses))
		if got := testkit.Called(t, a.server.NATS); !slices.Equal(got, slices.Sorted(slices.Values(addresses))) {
			t.Errorf("routes to %v, want %v", got, addresses)
		}
	}
	set(b.RouteAddress())
	mustEventually(t, "the publisher answers", func() bool {
		_, err := client.Request("kv.sync", nil, patience)
		return err == nil
	})
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for on := false; ; on = !on {
			select {
			case <-stop:
				return
			default:
			}
			set(map[bool][]string{false: {b.RouteAddress()}, true: {b.RouteAddress(), c.RouteAddress()}}[on]...)
			runtime.Gosched() // requests need the processor, too, if there is only one
		}
	}()
	for i := range rounds {
		for j := range events {
			must.OK(t, publisher.Publish("kvwatch.x", fmt.Append(nil, i*events+j)))
			for subject, want := range map[string]string{"kv.get.x": "at a", "kv.frobnicate": "unknown"} {
				if m, err := client.Request(subject, nil, patience); err != nil || string(m.Data) != want {
					t.Fatalf("%s: answered %v, %v, want %s", subject, m, err, want)
				}
			}
		}
	}
	close(stop)
	<-stopped
	for i := range rounds * events {
		if got := first(t, heard); got != fmt.Sprint(i) {
			t.Fatalf("event %s came in place %d", got, i)
		}
	}
	if len(heard)+len(lost) > 0 {
		t.Errorf("%d events came twice, %d connections were lost", len(heard), len(lost))
	}
	// As before, inside and outside.
	service(t, a)
	if _, err := dial(t, a).Request("kv.get.x", nil, patience); err != nil {
		t.Error(err)
	}
}

// A server calls again each one that it has a route to, and not only those it began with.
func TestRoutesAreCalledAgain(t *testing.T) {
	t.Parallel()
	a, b := startClient(t, clientConfig("a", "")), startClient(t, clientConfig("b", ""))
	cfg := clientConfig("b", "")
	cfg.RouteListen = b.RouteAddress()
	for range 2 {
		must.OK(t, a.SetRoutes([]string{a.RouteAddress(), cfg.RouteListen}))
		mustEventually(t, "a route", func() bool { return a.Routes() == 1 })
		b.Close()
		mustEventually(t, "no route", func() bool { return a.Routes() == 0 })
		b = startClient(t, cfg) // it waits to be called
	}
	if err := a.SetRoutes([]string{"nowhere"}); err == nil || !strings.Contains(err.Error(), `"nowhere"`) {
		t.Errorf("got %v, want an error that names the address", err)
	}
	mustEventually(t, "the route is still there", func() bool { return a.Routes() == 1 })
	must.OK(t, a.SetRoutes(nil))
	mustEventually(t, "the route is cut", func() bool { return a.Routes() == 0 })
	a.Close()
	if err := a.SetRoutes(nil); err == nil {
		t.Error("a closed bus takes routes")
	}
}
