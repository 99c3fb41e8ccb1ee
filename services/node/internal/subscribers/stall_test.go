package subscribers

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
)

// stalledNode has a history in which each revision from 2 on changes one key. The test advances its clock.
type stalledNode struct {
	*node
	t         *testing.T
	stall     stall
	now       time.Time
	delivered int64
	keys      []string
	compacted bool
}

func startStalled(t *testing.T) *stalledNode {
	n := &stalledNode{node: startNode(t, nil), t: t, now: time.Now(), delivered: 1}
	n.expectAfter(time.Second)
	return n
}

func (n *stalledNode) client(subject string, options ...nats.Option) uint64 {
	nc := connect.NATS(n.t, n.Clients.URL(), options...)
	must.In(n.t).Get(nc.SubscribeSync(subject))
	must.OK(n.t, nc.Flush())
	return must.In(n.t).Get(nc.GetClientID())
}

func (n *stalledNode) events(q mvcc.EventQuery) (*mvcc.EventPage, error) {
	if n.compacted {
		return nil, errors.New("compacted")
	}
	q.Matches([]byte(n.keys[q.After.Revision-1]))
	return &mvcc.EventPage{Through: api.End(q.After.Revision + 1)}, nil
}

func (n *stalledNode) expectAfter(d time.Duration, stale ...uint64) {
	n.t.Helper()
	n.now = n.now.Add(d)
	got := n.stall.check(n.now, api.End(n.delivered), int64(len(n.keys))+1, n.events, n.Clients.PlainSubscribers)
	if slices.Sort(got); !slices.Equal(got, stale) {
		n.t.Fatalf("the stale connections are %v, want %v", got, stale)
	}
}

func TestAStallClosesThoseWhoWaitForAChange(t *testing.T) {
	n := startStalled(t)
	exact, wildcard := n.client("kvwatch.db.primary"), n.client("kvwatch.db.>")
	n.client("kvwatch.other")
	n.client("kvwatch.db.primary", nats.Name("app "+api.SelfFailover))
	n.keys = []string{"/unwatched", "/db/primary"}
	n.expectAfter(time.Second)
	later := n.client("kvwatch.db.primary")
	n.expectAfter(staleAfter - time.Second)
	n.expectAfter(time.Second, exact, wildcard)
	n.expectAfter(time.Hour)

	n.keys = append(n.keys, "/db/primary")
	n.expectAfter(time.Second)
	n.expectAfter(staleAfter, exact, wildcard, later) // the test has not closed the first two
}

func TestAStallThatEndsClosesNobody(t *testing.T) {
	n := startStalled(t)
	n.client("kvwatch.a")
	n.keys = []string{"/a"}
	n.expectAfter(time.Second)
	n.delivered = 2
	n.expectAfter(staleAfter)
	n.expectAfter(staleAfter)
}

func TestCompactedChangesCountForEverySubscriber(t *testing.T) {
	n := startStalled(t)
	subscriber := n.client("kvwatch.other")
	n.client("_INBOX.a.*")
	n.keys, n.compacted = []string{"/a"}, true
	n.expectAfter(time.Second)
	n.expectAfter(staleAfter, subscriber)
}
