package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A compaction takes effect at once, except for a follower that may take backups.
func TestCompactedHistoryIsKeptForBackups(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	root := c.EnableUsers(slices.Concat(
		[]*client.AuthChange{client.AddRole("kvorum:backup"), client.AddRole("all"), client.GrantSpan("all", client.MayRead, client.All())},
		harness.User("reader", "password", "all"), harness.User("backup", "password", "all", "kvorum:backup"))...)
	ctx := bounded(t)
	follower := func(user string) feed.Conn {
		return feed.Named(connect.Client(t, c.URLs[0], client.NATS(nats.UserInfo(user, "password"))), "follower")
	}
	reader, backup := follower("reader"), follower("backup")
	poll := func(nc feed.Conn, after int64) (*kvpb.FeedResponse, error) {
		return feed.Ask(ctx, nc, api.SubjectFeed, &kvpb.FeedRequest{After: feed.Wire(api.End(after)), MaxBytes: 1})
	}
	// overtake writes more than a node keeps in memory and compacts it, while a follower polls.
	overtake := func(nc feed.Conn) (first, last int64) {
		first = putAll(ctx, t, root, 1, "first")
		for i := range 10 {
			last = putAll(ctx, t, root, 1, fmt.Sprint(i, strings.Repeat("x", 1<<20)))
			must.OK(t, must.Err(poll(nc, first)))
		}
		must.OK(t, must.Err(root.Compact(ctx, last, true)))
		return first, last
	}
	wantCompacted := func(who string, nc feed.Conn, after int64) {
		t.Helper()
		if _, err := poll(nc, after); api.KindOf(err) != api.KindCompacted {
			t.Errorf("%s: want compacted, got %v", who, err)
		}
	}

	first, _ := overtake(reader)
	wantCompacted("the backup, after only the reader has followed", backup, first)

	first, last := overtake(backup)
	wantCompacted("the reader", reader, first)
	wantCompacted("a poll without a name", root, first)
	for i := range last - first {
		page, err := poll(backup, first+i)
		must.OK(t, err)
		if page.GetCompacted() != last || !strings.HasPrefix(string(page.GetEvents()[0].GetKv().GetValue()), fmt.Sprint(i, "x")) {
			t.Fatalf("the page after revision %d has the wrong event, or is compacted to %d", first+i, page.GetCompacted())
		}
	}

	must.OK(t, must.Err(poll(backup, last)))
	size, err := root.Defragment(ctx, c.Nodes[0].Name)
	must.OK(t, err)
	wantCompacted("the backup, after it has caught up", backup, first)
	if size > 8<<20 {
		t.Errorf("the state has %d bytes after the defragmentation", size)
	}
}
