package natsbus

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestSubscriptionLimitOfALeafLinkIsLogged(t *testing.T) {
	var log testkit.LogBuffer
	cfg := users().config("a")
	cfg.Doors, cfg.MaxSubscriptions = Doors{Leaf: harness.FreePorts(t, 1)[0]}, FewestSubscriptions
	cfg.Logger = log.Logger()
	cfg.Login = func(Credentials) (Client, error) { return Client{}, nil }
	b := startClient(t, cfg)
	nc, events := far(t, b, "", nil), make(chan *nats.Msg, 1)
	watch := func(from, to int) {
		for i := from; i < to; i++ {
			must.OK(t, must.Err(nc.ChanSubscribe(fmt.Sprint(api.SubjectWatch, i), events)))
		}
	}
	const below = FewestSubscriptions - 100
	watch(0, below)
	mustEventually(t, "interest", func() bool { return b.Interest(fmt.Sprint(api.SubjectWatch, below-1)) })
	if log.Contains("--max-subscriptions") {
		t.Fatal("a warning below the limit")
	}
	watch(below, FewestSubscriptions+1)
	mustEventually(t, "the warning", func() bool { return log.Contains("raise --max-subscriptions") })
}
