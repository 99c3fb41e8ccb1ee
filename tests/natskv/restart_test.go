package natskv

import (
	"errors"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/flow/wait/waittest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Clients report "no responders" as "jetstream not enabled", and do not retry.
func TestRestartedNodeAnswersDuringItsReplay(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	leader, ctx := c.Leader(), waittest.Context(t)
	follower := (leader + 1) % 3
	writer, native := bucketOf(t, connect(t, c.URLs[leader]), jetstream.KeyValueConfig{Bucket: "b", History: 5}), c.Client()
	var puts []client.Op
	for i := range 128 {
		puts = append(puts, client.Put("/b/"+strconv.Itoa(i), nil))
	}
	for range 200 {
		must.Get(native.Txn().Then(puts...).Commit(ctx))
	}
	put(t, writer, "k", "old")
	c.Nodes[follower].Kill()
	put(t, writer, "k", "new")
	c.Nodes[follower].Start()

	nc := connect(t, c.URLs[follower], nats.RetryOnFailedConnect(true), nats.ReconnectJitter(0, 0))
	waittest.Until(t, "the connection", nc.IsConnected)
	if _, err := must.Get(jetstream.New(nc)).KeyValue(ctx, "b"); errors.Is(err, nats.ErrNoResponders) || err != nil && !unavailable(err) {
		t.Fatal("the first request: ", err)
	}
	w := watch(t, bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b", History: 5}), "k")
	expect(t, w, "k=new", "current")
	put(t, writer, "k", "next")
	expect(t, w, "k=next")
}
