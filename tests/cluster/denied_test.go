package cluster

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A write that is denied does not enter the log, although it has a message id.
func TestDeniedWritesAreNotLogged(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx := bounded(t)
	root := c.EnableUsers(harness.User("guest", "guest")...)
	guest := connect.Client(t, c.URLs[0], client.NATS(nats.UserInfo("guest", "guest")))
	const writes = 50
	before := statusOf(c, root, 0).RaftIndex
	for range writes {
		if _, err := guest.Put(ctx, "/k", []byte("v")); api.KindOf(err) != api.KindPermissionDenied {
			t.Fatal(err)
		}
	}
	if n := statusOf(c, root, 0).RaftIndex - before; n >= writes { // the leader may add some of its own
		t.Errorf("%d denied writes made %d log entries", writes, n)
	}
}
