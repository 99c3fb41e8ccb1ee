package routing

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

// Fifty clients each send 4,000 writes while the node stalls. Flow control pauses none of them.
func TestWritesOfManyClientsSurviveAStall(t *testing.T) {
	const writes = 50 * 4000
	nc, q, handled := must.In(t).Get(startClients(t).Service()), newWriteQueue(), 0
	done := make(chan struct{})
	must.In(t).Get(q.subscribe(nc, "writes", "", func(*nats.Msg) {
		handled++
		if len(q.backlog) == 0 {
			close(done)
		}
	}))
	for range writes {
		must.OK(t, nc.Publish("writes", nil))
	}
	must.OK(t, nc.FlushTimeout(waittest.Timeout))
	q.run(done)
	if handled != writes {
		t.Errorf("%d of %d writes were handled", handled, writes)
	}
}

func TestLargeWriteBeyondTheBacklogIsRefused(t *testing.T) {
	nc, q := must.In(t).Get(startClients(t).Service()), newWriteQueue()
	must.In(t).Get(q.subscribe(nc, "writes", "", func(*nats.Msg) {}))
	replies := must.In(t).Get(nc.SubscribeSync(nats.NewInbox()))
	must.OK(t, nc.PublishRequest("writes", replies.Subject, make([]byte, 500_000)))
	q.bytes = subscriptionPendingBytes - 400_000
	q.add(<-q.arrived)
	reply := must.In(t).Get(replies.NextMsg(waittest.Timeout))
	refusal := api.ParseError(reply.Header, reply.Data)
	if refusal == nil || refusal.Kind != api.KindOverloaded || len(q.backlog) != 0 {
		t.Errorf("got %v and a backlog of %d, want overloaded and none", refusal, len(q.backlog))
	}
}
