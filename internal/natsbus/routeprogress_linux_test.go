package natsbus

import (
	"bufio"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
)

func TestRouteLastsWhileDataArrives(t *testing.T) {
	t.Parallel()
	start := func(name string, routes ...string) *ClientBus {
		b := must.In(t).Get(StartClient(ClientConfig{Name: name, RouteListen: "127.0.0.1:0", Routes: routes, ClusterName: "c", Secret: "swordfish"}))
		t.Cleanup(b.Close)
		return b
	}
	var mu sync.Mutex
	pings := map[*relay.Conn]int{}
	var outlasted atomic.Bool
	one := start("one")
	r := relay.StartFiltered(t, one.RouteAddress(), relay.Link{}, relay.Filter{
		ReadFrame: func(from *bufio.Reader) ([]byte, error) { return from.ReadBytes('\n') },
		Pass: func(c *relay.Conn, d relay.Direction, line []byte) bool {
			mu.Lock()
			defer mu.Unlock()
			if d == relay.Up && string(line) == "PING\r\n" {
				pings[c]++
			}
			outlasted.CompareAndSwap(false, pings[c] > routePingsMax+1)
			return string(line) != "PONG\r\n"
		},
	})
	start("two", r.Address)
	mustEventually(t, "a route outlasts its unanswered pings", outlasted.Load)
	r.Hang()
	before := one.RouteSet()
	mustEventually(t, "a silent route closes", func() bool { return one.RouteSet() != before })
}
