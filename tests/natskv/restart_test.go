package natskv

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Clients report "no responders" as "jetstream not enabled", and do not retry.
func TestRestartedNodeAnswersDuringItsReplay(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	writer := bucketOf(t, connect(t, c.URLs[c.Leader()]), jetstream.KeyValueConfig{Bucket: "b", History: 5})
	// A node replays what it has applied since its last checkpoint, which can be very little.
	var nc *nats.Conn
	for attempt, replaying := 1, false; !replaying; attempt++ {
		if attempt > 12 {
			t.Fatal("no node has answered before the end of its replay")
		}
		nc, replaying = askRestartedFollower(t, c, writer, 100*attempt)
	}
	w := watch(t, bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b", History: 5}), "k")
	expect(t, w, "k=new", "current")
	put(t, writer, "k", "next")
	expect(t, w, "k=next")
}

// askRestartedFollower kills a follower after a number of large transactions, and checks its first answer
// after the restart. It returns the connection, and whether the replay has outlasted that answer.
func askRestartedFollower(t *testing.T, c *harness.Cluster, writer jetstream.KeyValue, txns int) (nc *nats.Conn, replaying bool) {
	ctx, native, follower := waittest.Context(t), c.Client(), (c.Leader()+1)%3
	var puts []client.Op
	for i := range 128 {
		puts = append(puts, client.Put("/b/"+strconv.Itoa(i), nil))
	}
	var revision int64
	for range txns {
		revision = must.In(t).Get(native.Txn().Then(puts...).Commit(ctx)).Revision
	}
	applied := c.AwaitStatus("the transactions", native, follower, func(s *kvpb.StatusResponse) bool { return s.Revision >= revision }).AppliedIndex
	// With the next entry, the follower stores that those are committed. So its replay covers them.
	put(t, writer, "k", "old")
	c.AwaitStatus("the next entry", native, follower, func(s *kvpb.StatusResponse) bool { return s.Revision > revision })
	c.Nodes[follower].Kill()
	put(t, writer, "k", "new")
	metrics := harness.FreePorts(t, 1)[0]
	c.Nodes[follower].With("--metrics-listen", metrics)
	c.Nodes[follower].Start()

	nc = connect(t, c.URLs[follower], nats.RetryOnFailedConnect(true), nats.ReconnectJitter(0, 0))
	waittest.Until(t, "the connection", nc.IsConnected)
	_, err := must.In(t).Get(jetstream.New(nc)).KeyValue(ctx, "b")
	if errors.Is(err, nats.ErrNoResponders) || err != nil && !unavailable(err) {
		t.Fatal("the first request: ", err)
	}
	reached := uint64(metric(t, metrics, "kvorum_raft_applied_index"))
	t.Logf("the node answers with %v, and has then applied entry %d of %d", err, reached, applied)
	return nc, reached < applied && !errors.Is(err, context.DeadlineExceeded)
}
