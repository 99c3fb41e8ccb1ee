package natsbus

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestOneSideOfALongLinkAcceptsRoutesLate(t *testing.T) {
	a := startClient(t, clientConfig("a", "127.0.0.1:0"))
	b := startClient(t, clientConfig("b", "127.0.0.1:0", a.RouteAddress()))
	mustEventually(t, "a route", func() bool { return a.Routes() == 1 && b.Routes() == 1 })
	low, high := a.server.srv, b.server.srv
	if low.ID() > high.ID() {
		low, high = high, low
	}
	const far, newRoute = 400 * time.Millisecond, 1 << 20
	established := must.Get(high.Routez(nil)).Routes[0].Rid
	for name, c := range map[string]struct{ got, want time.Duration }{
		"the higher id":        {collisionDelay(high, low.ID(), newRoute, far), 2 * far},
		"the lower id":         {collisionDelay(low, high.ID(), newRoute, far), 0},
		"a short link":         {collisionDelay(high, low.ID(), newRoute, time.Millisecond), 0},
		"a very long link":     {collisionDelay(high, low.ID(), newRoute, time.Minute), 2 * time.Second},
		"an established route": {collisionDelay(high, low.ID(), established, far), 0},
		"an examination":       {collisionDelay(high, "examination", newRoute, far), 0},
	} {
		if c.got != c.want {
			t.Errorf("%s: delay %v, want %v", name, c.got, c.want)
		}
	}
}
