package cluster

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestRepeatedLargeWriteIsNotLogged(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx, cl, value := bounded(t), c.Client(), make([]byte, 200_000)
	first := must.In(t).Get(cl.Put(ctx, "/large", value, client.MsgID("id")))
	const repeats = 30
	before := statusOf(c, cl, 0).RaftIndex
	for range repeats {
		if again := must.In(t).Get(cl.Put(ctx, "/large", value, client.MsgID("id"))); again.Revision != first.Revision {
			t.Fatalf("the repeat has revision %d, the first write %d", again.Revision, first.Revision)
		}
	}
	if n := statusOf(c, cl, 0).RaftIndex - before; n >= repeats { // the leader may add some of its own
		t.Errorf("%d repeats made %d log entries", repeats, n)
	}
	if _, err := cl.Put(ctx, "/other", value, client.MsgID("id")); api.KindOf(err) != api.KindBadRequest {
		t.Errorf("another request with the same id: %v", err)
	}
}
