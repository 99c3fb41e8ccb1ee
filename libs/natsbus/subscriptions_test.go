package natsbus

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestSubscriptionLimitOfALeafLinkIsLogged(t *testing.T) {
	var log logBuffer
	cfg := users().config("a")
	cfg.Doors, cfg.MaxSubscriptions = Doors{Leaf: harness.FreePorts(t, 1)[0]}, FewestSubscriptions
	cfg.Logger = log.logger()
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
	if log.contains("--max-subscriptions") {
		t.Fatal("a warning below the limit")
	}
	watch(below, FewestSubscriptions+1)
	mustEventually(t, "the warning", func() bool { return log.contains("raise --max-subscriptions") })
}

// formatted records that it was formatted.
type formatted bool

func (f *formatted) String() string { *f = true; return "" }

func TestRemoteSubscriptionsCostNoLogLine(t *testing.T) {
	var subject formatted
	newServerLog(nil, nil).Errorf("127.0.0.1:6222 - rid:7 - Unknown account %q for remote subject %q", "7", &subject)
	if subject {
		t.Error("the message is formatted")
	}
}
