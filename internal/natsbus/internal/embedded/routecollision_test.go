package embedded

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestOneSideOfALongLinkAcceptsRoutesLate(t *testing.T) {
	start := func(routes ...string) *server.Server {
		opts := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: server.RANDOM_PORT}}
		s := must.In(t).Get(Start(opts, routes, NewLog(nil, nil), NewPassword(), &Guard{}))
		t.Cleanup(s.Stop)
		return s.NATS
	}
	low := start()
	high := start(low.ClusterAddr().String())
	testkit.MustEventually(t, "a route", func() bool { return low.NumRemotes() == 1 && high.NumRemotes() == 1 })
	if low.ID() > high.ID() {
		low, high = high, low
	}
	const far, newRoute = 400 * time.Millisecond, 1 << 20
	established := must.In(t).Get(high.Routez(nil)).Routes[0].Rid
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
