package watch_test

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
)

// While nobody watches, the fan-out rests. Who comes then gets all that he would
// get otherwise: a plain subscriber every event since he subscribed, one who asks
// an answer of now, a watcher everything.
func TestRests(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	start(t, n, "watch-1", 0)
	start(t, n, "watch-2", 0)
	nc := dial(t, n)
	rests := func() { waittest.Until(t, "nobody publishes", func() bool { return n.holds() == "" }) }
	asked := n.commit("/db/early")
	if got := history(t, nc, api.SubjectHistory, &kvpb.HistoryRequest{}); feed.Position(got.Through).Revision > asked {
		t.Errorf("history of the future: %v", got)
	}

	rests()
	n.commit("/unheard")
	events := make(chan *nats.Msg, 10)
	sub, err := nc.ChanSubscribe("kvwatch.db.>", events)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"/else", "/db/1", "/else", "/db/2", "/db/3"} {
		n.commit(key)
	}
	for _, want := range []string{"kvwatch.db.1", "kvwatch.db.2", "kvwatch.db.3"} {
		if m := <-events; m.Subject != want {
			t.Errorf("a plain subscriber gets %s, want %s", m.Subject, want)
		}
	}
	if err := sub.Unsubscribe(); err != nil {
		t.Fatal(err)
	}

	rests()
	last := n.commit("/db/4")
	m, err := nc.Request(api.SubjectHistory, nil, patience)
	if err != nil {
		t.Fatal(err)
	}
	// The standby may take the grant at this moment: see TestRequestDuringTakeoverIsRefused.
	if e := api.ParseError(m.Header, m.Data); e != nil && !strings.Contains(e.Message, takenOver) {
		t.Errorf("who asks is refused: %v", e)
	}
	if got := history(t, nc, api.SubjectHistory, &kvpb.HistoryRequest{}); feed.Position(got.Through) != api.End(last) {
		t.Errorf("who asks is told of %v, the store is at %d", got.Through, last)
	}

	rests()
	n.commit("/db/5")
	n.serveRevision()
	c := client.New(nc)
	defer c.Close()
	w, err := c.Watch(t.Context(), client.Prefix("/db/"))
	if err != nil {
		t.Fatal(err)
	}
	first := n.commit("/db/6")
	n.commit("/db/6")
	reads(t, w, first, first+1, "/db/6")
	if n.holds() == "" {
		t.Error("nobody publishes for a watcher")
	}
}

// Whoever wakes the fan-out is told how far the store is compacted.
func TestKnowsTheCompaction(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	for range 10 {
		n.commit("/a")
	}
	start(t, n, "watch-1", 0)
	nc := dial(t, n)
	for _, want := range []int64{5, 8} {
		n.compact(want)
		if got := history(t, nc, api.SubjectHistory, &kvpb.HistoryRequest{}); got.Compacted != want {
			t.Errorf("compacted up to %d, not %d", got.Compacted, want)
		}
		waittest.Until(t, "it rests", func() bool { return n.holds() == "" })
	}
}

// A request that wakes the fan-out is answered, also if its grant runs out before it has
// begun: on a busy machine the answers that it needs for that may be late.
func TestWakesLate(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	start(t, n, "watch-1", 0)
	nc := dial(t, n)
	history(t, nc, api.SubjectHistory, &kvpb.HistoryRequest{})
	waittest.Until(t, "it rests", func() bool { return n.holds() == "" })
	n.late.Store(2)
	if _, err := nc.Request(api.SubjectHistory, nil, patience); err != nil {
		t.Error(err)
	}
}

const takenOver = "another fan-out replica has started publishing"

// A standby takes no requests. If it takes the grant from a holder that has just gone idle, a request that
// only the old holder has received must not stay without a reply.
func TestRequestDuringTakeoverIsRefused(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.mu.Lock()
	n.successor = make(chan struct{})
	n.mu.Unlock()
	start(t, n, "watch-1", 0)
	nc := dial(t, n)
	history(t, nc, api.SubjectHistory, &kvpb.HistoryRequest{})
	<-n.successor
	m, err := nc.Request(api.SubjectHistory, nil, patience)
	if err != nil {
		t.Fatal(err)
	}
	if e := api.ParseError(m.Header, m.Data); e == nil || e.Kind != api.KindUnavailable || !strings.Contains(e.Message, takenOver) {
		t.Errorf("the reply is %q, want a refusal because of the takeover", m.Data)
	}
}
