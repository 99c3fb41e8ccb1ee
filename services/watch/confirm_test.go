package watch_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// serveRevision answers the reads with which the Go client learns the current revision.
func (n *node) serveRevision() {
	nc, err := n.bus.Service()
	must.OK(n.t, err)
	for _, sender := range []string{"", natsbus.As("*")} {
		if _, err := nc.Subscribe(sender+api.SubjectRange, func(m *nats.Msg) {
			n.mu.Lock()
			defer n.mu.Unlock()
			body, _ := proto.Marshal(&kvpb.RangeResponse{Revision: n.revision})
			_ = m.Respond(body)
		}); err != nil {
			n.t.Fatal(err)
		}
	}
}

// behindLeaf connects a client to a stock leaf node, which does not import some subjects
// and limits the subscriptions of a connection.
func behindLeaf(t *testing.T, n *node, deny []string, maxSubs int) *watching {
	t.Helper()
	leaf := natstest.LeafOf(n.leaf)
	leaf.Remotes[0].DenyImports = deny
	s := natstest.Start(t, &server.Options{LeafNode: leaf, MaxSubs: maxSubs})
	c := connect.Client(t, s.ClientURL(), client.Timeout(patience))
	return &watching{n, c.Conn(), c}
}

func TestWatchWithoutSubscriptions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deny    []string
		maxSubs int
	}{
		"events and tails are denied": {deny: []string{"kvwatch.>", "kvtail.>"}},
		"progress is denied too":      {deny: []string{"kvwatch.>", "kvtail.>", "kvprogress"}},
		"subscription limit":          {maxSubs: 40},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := behindLeaf(t, startWatching(t).node, c.deny, c.maxSubs)
			for i := range c.maxSubs {
				n.watch(t, client.Key(fmt.Sprint("/filler/", i)))
			}
			w := n.watch(t, client.Prefix("/a/"))
			for range 3 {
				other := n.commit("/other")
				waittest.Until(t, "the quiet watch advances", func() bool { return w.Through().Revision == other })
				changed := n.commit("/a/1")
				reads(t, w, changed, changed, "/a/1")
			}
		})
	}
}

func TestQuietWatchesShareRequests(t *testing.T) {
	t.Parallel()
	n := startWatching(t)
	var list []*client.Watcher
	for i := range api.MaxSyncRanges + 10 {
		list = append(list, n.watch(t, client.Key(fmt.Sprint("/quiet/", i))))
	}
	// Repeated, because the watches may still be joining.
	waittest.Until(t, "all watches advance with a few requests", func() bool {
		before, other := n.nc.Stats().OutMsgs, n.commit("/other")
		for _, w := range list {
			waittest.Until(t, "the watch advances", func() bool { return w.Through().Revision == other })
		}
		return n.nc.Stats().OutMsgs-before < 10
	})
}

func TestQuietWatchSurvivesCompaction(t *testing.T) {
	t.Parallel()
	n := startWatching(t)
	w, busy := n.watch(t, client.Key("/quiet")), n.watch(t, client.Key("/other"))
	for revision := int64(1); revision <= 5; revision++ {
		n.compact(revision - 1)
		reads(t, busy, n.commit("/other"), revision, "/other")
	}
	must.OK(t, n.nc.ForceReconnect())
	waittest.Until(t, "the watch passes the compaction", func() bool { return w.Through().Revision == 5 })
	reads(t, w, n.commit("/quiet"), 6, "/quiet")
}

func TestSyncRefusesBadRanges(t *testing.T) {
	n := startNode(t)
	start(t, n, "wächter", 0)
	nc := dial(t, n)
	const good = `{"key":"/a","since":"1"}`
	for body, want := range map[string]api.Kind{
		`{"ranges":[{"key":"/a"}]}`:                                                         api.KindBadRequest,
		`{"key":"/a","events":true}`:                                                        api.KindBadRequest,
		`{"key":"/a","ranges":[` + good + `]}`:                                              api.KindBadRequest,
		`{"ranges":[` + strings.Repeat(good+",", api.MaxSyncRanges) + good + `]}`:           api.KindTooLarge,
		`{"ranges":[{"since":"1","key":"` + strings.Repeat("k", api.MaxKeyBytes+1) + `"}]}`: api.KindBadKey,
	} {
		m := ask(t, nc, api.SubjectSync, "", []byte(body))
		if e := api.ParseError(m.Header, m.Data); e == nil || e.Kind != want {
			t.Errorf("%.60s: %v, want %s", body, e, want)
		}
		if got := m.Header.Get(api.HeaderNode); got != "w%C3%A4chter" {
			t.Errorf("%s: %q", api.HeaderNode, got)
		}
	}
}

func TestBackfillOnASlowLink(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.commit("/quiet")
	n.commit("/other")
	n.slowKeys.Store(true)
	start(t, n, "watch-1", 0)
	nc := dial(t, n)
	waittest.Until(t, "the range to be confirmed", func() bool {
		return !hasChanged(t, ask(t, nc, api.SubjectSync, "", []byte(`{"ranges":[{"key":"/quiet","since":"1"}]}`)).Data)
	})
}
