package natskv

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
)

// replayingNode has applied less than the nodes that answer its reads.
type replayingNode struct {
	fakeNode
	applied, speed atomic.Int64 // speed: revisions per call of BucketID
}

func (n *replayingNode) BucketID(string) (uint64, int64) { return 1, n.applied.Add(n.speed.Load()) }

func TestUpdatesOnlyWatchWaitsForALaggingNode(t *testing.T) {
	node := &replayingNode{fakeNode: fakeNode{feeds: make(chan func(*nats.Msg), 1000)}}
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
