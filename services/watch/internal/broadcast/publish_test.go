package broadcast

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// The process can be stopped between any two steps. What it does first when it
// goes on may be to publish, and then the grant has run out.
func TestPublishLooksAtTheClock(t *testing.T) {
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "w", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret-of-the-tests"})
	if err != nil {
		t.Fatal(err)
	}
	defer bus.Close()
	kv, err := bus.Service()
	if err != nil {
		t.Fatal(err)
	}
	sub, err := kv.SubscribeSync(api.SubjectProgress)
	if err != nil {
		t.Fatal(err)
	}
	now := fanout.Instant(1)
	r := &replica{Options: Options{Bus: bus, Conn: kv, Nodes: &follow.Nodes{}}, now: func() fanout.Instant { return now }, rules: fanout.Lifecycle{Replica: granted()}}

	published := func() int {
		t.Helper()
		if err := r.publish(); err != nil {
			t.Fatal(err)
		}
		if err := kv.Flush(); err != nil {
			t.Fatal(err)
		}
		n, _, err := sub.Pending()
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	now = 600e6
	if n := published(); n != 0 || !r.rules.Waiting() {
		t.Errorf("%d messages published after the grant", n)
	}
	now = 400e6
	if n := published(); n != 1 || r.rules.Waiting() {
		t.Errorf("%d messages published within the grant", n)
	}
}

// granted is a replica that publishes, with a grant of half a second from 0 on.
func granted() *fanout.Replica {
	r := fanout.NewReplica("w", fanout.Limits{})
	r.Begin(api.Position{})
	r.Answered(0, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1, N: 1}, ForMillis: 500}, false)
	r.Settle(1)
	return r
}
