package fanout_test

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const second = fanout.Instant(time.Second)

// A watcher that reconnects needs a log without gaps, even if it is the only one.
func TestSkipsOnlyLongAfterTheLastWatcher(t *testing.T) {
	d := fanout.NewDemand(fanout.WatchedFor, fanout.SkipRevisions, 0)
	busy := &kvpb.FeedResponse{Revision: 500, Events: []*kvpb.Event{put("/a", 2, 0, true)}}
	skips := func(now fanout.Instant) bool {
		d.SawLeader(now)
		return d.Skips(api.End(1), busy, now)
	}
	if d.Skips(api.End(1), busy, 9*second) || !skips(10*second) {
		t.Error("it must skip once the nodes have polled without subscribers, and not before")
	}
	d.Hurry(10 * second)
	if skips(11*second) || !skips(14*second) {
		t.Error("it must not skip while somebody waits, and only then")
	}
	d.SawWatchers(20 * second)
	if skips(300*second) || !skips(21*second+fanout.WatchedFor) {
		t.Error("a watcher must count for WatchedFor")
	}
}

func TestNodeThatHasStartedWaitsForAComparison(t *testing.T) {
	var f fanout.Freshness
	f.Compared(10 * second)
	running, restarted := delivery.Poll{Sent: int64(15 * second)}, delivery.Poll{Sent: int64(second)}
	if !f.Admits(running, 20*second) || f.InDoubt() {
		t.Error("a node that has kept running causes doubt")
	}
	if f.Admits(restarted, 20*second) || !f.InDoubt() {
		t.Error("a node that has restarted causes no doubt")
	}
	f.Compared(18 * second)
	if !f.InDoubt() {
		t.Error("a comparison from before the node's start counts")
	}
	f.Compared(20 * second)
	if !f.Admits(restarted, 20*second) || f.InDoubt() {
		t.Error("the doubt stays after a comparison")
	}
}
