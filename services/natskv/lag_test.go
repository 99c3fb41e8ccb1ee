package natskv

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// replayingNode has applied less than the nodes that answer its reads.
type replayingNode struct {
	fakeNode
	applied, speed atomic.Int64 // speed: revisions per call of BucketID
}

func (n *replayingNode) BucketID(string) (uint64, int64) { return 1, n.applied.Add(n.speed.Load()) }

func TestUpdatesOnlyWatchWaitsForALaggingNode(t *testing.T) {
	t.Parallel()
	node := &replayingNode{feeds: make(chan func(*nats.Msg), 1000)}
	node.put("a", 3)
	nc := serveNode(t, node, NewMetrics())
	create := func() string {
		return string(ask(t, nc, "$JS.API.CONSUMER.CREATE.KV_b.new", `{"stream_name":"KV_b","config":{"deliver_policy":"new"}}`).Data)
	}
	if got := create(); !strings.Contains(got, `"err_code":10008`) {
		t.Fatalf("while the node lags: %s, want error 10008", got)
	}
	createPull(t, nc, "listing", "")
	expectPulls(t, nc, "listing", "a:0")

	node.speed.Store(1)
	if got := create(); strings.Contains(got, "err_code") {
		t.Errorf("while the node catches up: %s", got)
	}
}

// isolatedNode can lose its leader, and counts the reads that would then wait for one.
type isolatedNode struct {
	fakeNode
	isolated atomic.Bool
	waiting  atomic.Int64
}

func (n *isolatedNode) Current() bool { return !n.isolated.Load() }

func (n *isolatedNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	if m.Subject == api.SubjectBucketEntries && n.isolated.Load() {
		n.waiting.Add(1)
	}
	return n.fakeNode.Submit(principal, m, done)
}

func TestConsumerInfoWithoutALeaderDoesNotAskTheStore(t *testing.T) {
	t.Parallel()
	node := &isolatedNode{feeds: make(chan func(*nats.Msg), 1000)}
	node.put("a", 1)
	nc := serveNode(t, node, NewMetrics())
	createPull(t, nc, "c", "")
	node.isolated.Store(true)
	got := string(ask(t, nc, "$JS.API.CONSUMER.INFO.KV_b.c", "").Data)
	if !strings.Contains(got, `"num_pending":1`) || node.waiting.Load() != 0 {
		t.Errorf("got %s after %d reads, want the last known count without a read", got, node.waiting.Load())
	}
}
