package watch_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/watch"
)

// restart has the node start again with the revisions up to one, each of which has one event. Its pages claim lag fewer.
func (n *node) restart(revision, lag int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events, n.revision = n.events[:revision], revision
	n.lag = lag
	n.reset(revision)
}

func TestRestoredVolumes(t *testing.T) {
	t.Parallel()
	n := startWatching(t)
	old := n.watch(t, client.Key("/a"))
	for revision := int64(1); revision <= 9; revision++ {
		reads(t, old, n.commit("/a"), revision, "/a")
	}
	subscriber := follow(t, n.node)
	n.restart(2, 0)
	if r, err := old.Next(waittest.Context(t)); api.KindOf(err) != api.KindCompacted {
		t.Errorf("the watch from before the restore gives %v, %v", r, err)
	}
	w := n.watch(t, client.Prefix("/"), client.From(3))
	reads(t, w, n.commit("/b"), 3, "/b")
	inOrder(t, subscriber, 3, 3, 1)
}

// The answers of a node that lags, or of a deposed leader, have a lower revision too.
func TestLowerRevisionAloneIsNoRestore(t *testing.T) {
	t.Parallel()
	n := startWatching(t)
	busy := n.watch(t, client.Key("/a"))
	for revision := int64(1); revision <= 9; revision++ {
		reads(t, busy, n.commit("/a"), revision, "/a")
	}
	n.compact(9)
	n.restart(9, 5)
	reads(t, busy, n.commit("/a"), 10, "/a")
	// Only a log that was kept knows that a key has not changed since before the compaction.
	if m := ask(t, n.nc, api.SubjectSync, "", []byte(`{"ranges":[{"key":"/other","since":"1"}]}`)); hasChanged(t, m.Data) {
		t.Errorf("the fan-out has started anew: %s", m.Data)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.checks == 0 {
		t.Error("the fan-out has made no linearizable read")
	}
}

func hasChanged(t *testing.T, syncResponse []byte) bool {
	var answer struct{ Changed []string }
	must.OK(t, json.Unmarshal(syncResponse, &answer))
	return len(answer.Changed) > 0
}

// Without watchers, a fan-out skips the events of a busy store. A later request gets them from the node.
func TestBusyStoreWithoutWatchers(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	var skipped atomic.Bool
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if strings.HasPrefix(a.Value.String(), "skipped events") {
			skipped.Store(true)
		}
		return a
	}}))
	waittest.Run(t, func(ctx context.Context) error {
		return watch.Run(ctx, watch.Config{Name: "watch-1", Routes: []string{n.bus.RouteAddress()}, RouteListen: "127.0.0.1:0", ClusterName: "kvorum", Secret: secret, Logger: log})
	})
	for !skipped.Load() {
		for i := range 200 {
			n.commit(fmt.Sprint("/busy/", i))
		}
		time.Sleep(100 * time.Millisecond)
	}
	w := follow(t, n)
	w.until(n.commit("/last"))
	w.complete(n)
}
