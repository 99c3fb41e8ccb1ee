package fanout_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
)

// A replica goes idle, and its next life misses no event that has a subscriber.
func TestLifecycle(t *testing.T) {
	const second = fanout.Instant(1e9)
	compacted := api.Errorf(api.KindCompacted, "compacted")
	page := &kvpb.FeedResponse{Revision: 9, Events: []*kvpb.Event{{Kv: &kvpb.KeyValue{ModRevision: 8}}}}
	var l fanout.Lifecycle
	wake := func() {
		l.Wake("w", fanout.Limits{}, func(string) bool { return false })
		l.Answered(1, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1}, ForMillis: 60_000}, false)
	}
	wake()
	if l.StartRequest() != nil || l.Start(&kvpb.FeedResponse{Revision: 5, Events: page.Events}, nil) || l.From() != api.End(5) {
		t.Fatalf("the first life begins after %v", l.From())
	}
	l.Settle(second)
	if got := []fanout.Action{l.Tick(second, 1), l.Tick(second, 1), l.Tick(9*second, 1), l.Tick(9*second, 2)}; !slices.Equal(got, []fanout.Action{fanout.AskAgain, fanout.Continue, fanout.GoIdle, fanout.AskAgain}) {
		t.Fatalf("actions %v", got)
	}
	if l.IdlePage(&kvpb.FeedResponse{Through: &kvpb.Position{Revision: 6}}, nil) || l.Progress(api.End(20), second) || !l.IdlePage(page, nil) {
		t.Fatal("only an event with a subscriber wakes it")
	}
	wake()
	if l.Start(nil, errors.New("no leader")) || l.StartRequest().GetAfter().GetRevision() != 6 || l.Start(page, nil) || l.From() != api.End(7) {
		t.Fatalf("the second life begins after %v", l.From())
	}
	for _, now := range []fanout.Instant{second, 99 * second} { // with the grant, and after its expiry
		l.Settle(now)
		if ready, _ := l.Ready(l.Snapshot()); ready {
			t.Errorf("ready at %v, before revision 9 is published", now)
		}
	}
	wake()
	if !l.Start(nil, compacted) || l.StartRequest() != nil || l.Start(nil, compacted) || !l.Progress(api.End(20), second) {
		t.Error("after a compaction it asks once for the newest revision, and progress begins the life")
	}
	if ready, elsewhere := l.Ready(nil); !ready || !elsewhere {
		t.Error("requests wait although another replica publishes")
	}
}

// A new replica resumes where the leader says, also if the first page ends before the store does.
func TestLifecycleResumesAfterPredecessor(t *testing.T) {
	var l fanout.Lifecycle
	l.Wake("w", fanout.Limits{}, nil)
	l.Answered(1, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1}, ForMillis: 500, Resume: &kvpb.Position{Revision: 4}}, false)
	if l.StartRequest().GetAfter().GetRevision() != 4 {
		t.Fatalf("it asks %v", l.StartRequest())
	}
	l.Start(&kvpb.FeedResponse{Revision: 9, Compacted: 9, Through: &kvpb.Position{Revision: 5, Sub: 3}}, nil)
	request, _ := l.Release(1)
	if l.From() != (api.Position{Revision: 5, Sub: 3}) || request.GetPublished().GetSub() != 3 {
		t.Errorf("it begins after %v, and reports %v", l.From(), request.GetPublished())
	}
	if l.Snapshot().Sync(fanout.Range{}).GetCompacted() != 0 {
		t.Error("watchers are told of a compaction that the replica has not reached")
	}
}

// A replica that is stopped or delayed before it has begun must not count as up to date.
func TestLifecycleReportsPositionBeforeItBegins(t *testing.T) {
	var l fanout.Lifecycle
	l.Wake("w", fanout.Limits{}, nil)
	l.Answered(1, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1}, ForMillis: 500, Resume: &kvpb.Position{Revision: 4}}, false)
	renewal, _ := l.Ask(2)
	release, _ := l.Release(3)
	if renewal.GetPublished().GetRevision() != 4 || release.GetPublished().GetRevision() != 4 {
		t.Errorf("it renews with %v, and releases with %v", renewal, release)
	}
}

// A replica that has lost its routes sees no watchers, although there may be some.
func TestLifecycleStaysActiveWithoutRoutes(t *testing.T) {
	const second = fanout.Instant(1e9)
	for _, role := range []string{"holder", "standby"} {
		var l fanout.Lifecycle
		l.Wake("w", fanout.Limits{}, func(string) bool { return false })
		l.Progress(api.End(5), second)
		l.Progress(api.End(5), second)
		l.Answered(second, &kvpb.GrantResponse{Granted: role == "holder", Epoch: &kvpb.Epoch{Term: 1}, ForMillis: 600_000}, false)
		l.Settle(second)
		for _, tick := range []struct {
			at     fanout.Instant
			routes uint64
			idle   bool
		}{{1, 7, false}, {10, 0, false}, {60, 0, false}, {61, 8, false}, {62, 8, false}, {70, 8, true}} {
			if idle := l.Tick(tick.at*second, tick.routes) == fanout.GoIdle; idle != tick.idle {
				t.Fatalf("the %s after %d s, with routes %d: going idle is %t", role, tick.at, tick.routes, idle)
			}
		}
	}
}

// The first tick after a pause can see the old routes, but no longer their subscriptions.
func TestLifecycleStaysActiveAfterPause(t *testing.T) {
	const second = fanout.Instant(1e9)
	for _, role := range []string{"holder", "standby"} {
		var l fanout.Lifecycle
		watched := true
		l.Wake("w", fanout.Limits{}, func(string) bool { return watched })
		l.Progress(api.End(5), second)
		l.Progress(api.End(5), second)
		l.Answered(second, &kvpb.GrantResponse{Granted: role == "holder", Epoch: &kvpb.Epoch{Term: 1}, ForMillis: 600_000}, false)
		l.Settle(second)
		l.Tick(second, 7)
		watched = false
		if l.Tick(9*second, 7) == fanout.GoIdle {
			t.Fatalf("the %s goes idle at the first tick after a pause", role)
		}
		if l.Tick(20*second, 7) != fanout.GoIdle {
			t.Errorf("the %s stays active without a watcher", role)
		}
	}
}
