package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// One connection that sends large writes without waiting for answers has them queued,
// gets an answer to each, and does not take the room for writes from anybody else.
func TestFloodOfOneConnection(t *testing.T) {
	// Up to 16 MiB leave the queue of large writes at once, and are refused if they do not reach the log within their
	// timeout. That is four election timeouts, and a busy machine needs more than the default.
	c := harness.Start(t, harness.Options{NodeFlags: []string{"--election-timeout", "10s"}})
	ctx := bounded(t)
	cl, leader := c.Client(), c.Leader()
	term := statusOf(c, cl, leader).Term
	nc := connect.NATS(t, c.URLs[leader])
	var done, overloaded atomic.Int64
	var refusal atomic.Pointer[api.Error]
	inbox := nc.NewInbox()
	sub, err := nc.Subscribe(inbox+".*", func(m *nats.Msg) {
		if e := api.ParseError(m.Header, m.Data); e != nil && e.Kind == api.KindOverloaded {
			overloaded.Add(1)
			refusal.Store(e)
		}
		done.Add(1)
	})
	must.OK(t, err)
	must.OK(t, sub.SetPendingLimits(-1, -1))
	l := startLoad(t, c, 4)
	const flood = 500 // less than what may wait in a subscription
	value := []byte(strings.Repeat("x", 100_000))
	for i := range flood {
		must.OK(t, nc.PublishRequest(fmt.Sprint("kv.put.flood.", i%50), fmt.Sprint(inbox, ".", i), value))
	}
	l.await(c, 50)
	c.Until("an answer to each write of the flood", func(context.Context) bool { return done.Load() == flood })
	l.stop()
	l.verify(t, ctx, cl)
	if n := overloaded.Load(); n > 0 {
		t.Errorf("%d of %d writes were refused as overloaded, want none: %v", n, flood, refusal.Load())
	}
	if s := c.Status(ctx, cl, leader); s != nil {
		t.Logf("%d of %d were refused; the term was %d and is %d", overloaded.Load(), flood, term, s.Term)
	}
}
