package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

// expectValues fails unless the next messages of each subscription have exactly these values.
func expectValues(ctx context.Context, t *testing.T, subs []*nats.Subscription, values ...string) {
	t.Helper()
	for i, sub := range subs {
		for _, want := range values {
			m, err := sub.NextMsgWithContext(ctx)
			must.OK(t, err)
			if string(m.Data) != want {
				t.Fatalf("subscriber %d got %.40q, want %q", i, m.Data, want)
			}
		}
	}
}

// Each subscription is followed at once by a write, which may reach the fan-out first.
func TestPlainSubscribersGetEveryChange(t *testing.T) {
	t.Parallel()
	// With this timeout, a busy machine does not make a node send its clients away.
	c := harness.Start(t, harness.Options{Fanouts: 2, NodeFlags: []string{"--election-timeout", "3s"}})
	ctx, writer := bounded(t), c.Client()
	put := func(key string, values ...string) {
		for _, value := range values {
			must.OK(t, must.Err(writer.Put(ctx, key, []byte(value))))
		}
	}
	var subs []*nats.Subscription
	for i := range c.Nodes {
		nc := c.ClientOf(i).Conn()
		for n := range 20 {
			name := fmt.Sprint("new", i, "-", n)
			sub := must.In(t).Get(nc.SubscribeSync("kvwatch." + name))
			must.OK(t, nc.FlushWithContext(ctx))
			put("/"+name, name)
			expectValues(ctx, t, []*nats.Subscription{sub}, name)
		}
		subs = append(subs, must.In(t).Get(nc.SubscribeSync("kvwatch.cfg.>")), must.In(t).Get(nc.SubscribeSync("*.cfg.a")))
		must.OK(t, nc.FlushWithContext(ctx))
	}
	for _, paused := range c.Fanouts { // it sends its batches late
		paused.Signal(syscall.SIGSTOP)
		put("/cfg/a", "1", "2")
		expectValues(ctx, t, subs, "1", "2")
		paused.Signal(syscall.SIGCONT)
	}
	harness.KillAll(c.Fanouts)
	put("/cfg/a", "3", "4")
	c.Fanouts[0].Start()
	put("/cfg/a", "5")
	expectValues(ctx, t, subs, "3", "4", "5")
}

// A fan-out skips events while nobody waits for them. A new subscriber and kv.history still get all of theirs.
func TestSkippedEventsAreNotLost(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, cl, fanOut := bounded(t), c.Client(), c.Fanouts[0]
	fanOut.Restart("--log-level", "debug")
	since := must.In(t).Get(cl.Put(ctx, "/start", nil)).Revision
	var values []string
	put := func(n int) {
		for range n {
			values = append(values, fmt.Sprint(len(values)))
			must.OK(t, must.Err(cl.Put(ctx, "/a", []byte(values[len(values)-1]))))
		}
	}
	for !strings.Contains(fanOut.Log(), "skipped events") {
		fanOut.Signal(syscall.SIGSTOP) // so that a slow machine also writes enough between two polls
		put(150)
		fanOut.Signal(syscall.SIGCONT)
		put(50)
	}
	fanOut.Signal(syscall.SIGSTOP)
	sub, before := must.In(t).Get(cl.Conn().SubscribeSync("kvwatch.a")), len(values)
	put(300)
	fanOut.Signal(syscall.SIGCONT)
	expectValues(ctx, t, []*nats.Subscription{sub}, values[before:]...)
	events := 0
	for after, more := fmt.Sprint(since), true; more; {
		var page struct {
			Events  []any
			Through string
			More    bool
		}
		reply := must.In(t).Get(cl.Conn().RequestWithContext(ctx, api.SubjectHistory, fmt.Appendf(nil, `{"key":"/a","since":%q}`, after)))
		must.OK(t, json.Unmarshal(reply.Data, &page))
		events, after, more = events+len(page.Events), page.Through, page.More
	}
	if events != len(values) {
		t.Errorf("the history has %d of %d events", events, len(values))
	}
}

// A fan-out without subscribers does not read large values, however few they are. A watch still gets all of them.
func TestLargeValuesAreSkippedWithoutSubscribers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, cl, fanOut := bounded(t), c.Client(), c.Fanouts[0]
	fanOut.Restart("--log-level", "debug")
	since := must.In(t).Get(cl.Put(ctx, "/start", nil)).Revision
	value, puts := bytes.Repeat([]byte("x"), 200_000), 0
	for range wait.Every(ctx, time.Second) { // far too few writes for a busy store
		if strings.Count(fanOut.Log(), "skipped events") >= 2 {
			break
		}
		must.OK(t, must.Err(cl.Put(ctx, "/large", value)))
		puts++
	}
	must.OK(t, ctx.Err())
	w := must.In(t).Get(cl.Watch(ctx, client.Key("/large"), client.From(since)))
	must.OK(t, must.Err(cl.Put(ctx, "/large", value)))
	for i := range int64(puts + 1) {
		if got := must.In(t).Get(w.Next(ctx)); got.Revision != since+1+i || !bytes.Equal(got.Events[0].KV.Value, value) {
			t.Fatalf("got revision %d with %d bytes, want %d with %d", got.Revision, len(got.Events[0].KV.Value), since+1+i, len(value))
		}
	}
}

// After a compaction, only a fan-out that has read all events can confirm that a quiet key has not changed.
func TestSpareFanOutSkipsNothingWhileThereAreSubscribers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 2})
	ctx, cl := bounded(t), c.Client()
	progress := must.In(t).Get(cl.Conn().SubscribeSync(api.SubjectProgress))
	must.In(t).Get(progress.NextMsgWithContext(ctx))
	spare := c.Fanouts[1]
	spare.Restart("--log-level", "debug")
	for beats := 0; beats < 24; beats, _, _ = progress.Pending() { // a dozen pauses of the spare
		for range 100 {
			must.OK(t, must.Err(cl.Put(ctx, "/busy", nil)))
		}
	}
	if strings.Contains(spare.Log(), "skipped events") {
		t.Error("the spare fan-out has skipped events")
	}
}

func TestQueueGroupsGetEachEventOnce(t *testing.T) {
	t.Parallel()
	const events = 60
	c := harness.Start(t, harness.Options{Fanouts: 1, NodeFlags: []string{"--election-timeout", "3s"}})
	ctx := bounded(t)
	var spread, own []*nats.Subscription
	for i, node := range c.Nodes {
		cl := c.ClientOf(i)
		spread = append(spread, must.In(t).Get(cl.Conn().QueueSubscribeSync("kvwatch.jobs.>", "spread")))
		own = append(own, must.In(t).Get(cl.Conn().QueueSubscribeSync("kvwatch.>", node.Name)))
		for _, other := range c.Nodes { // a node that answers has heard of the subscriptions
			must.OK(t, must.Err(cl.StatusOf(ctx, other.Name)))
		}
	}
	writer := c.Client()
	for _, key := range append(slices.Repeat([]string{"/jobs/next"}, events), "/end") {
		must.OK(t, must.Err(writer.Put(ctx, key, []byte(key))))
		expectValues(ctx, t, own, key)
	}
	total := 0
	for i, sub := range spread {
		n, _, err := sub.Pending()
		if total += n; n == 0 {
			t.Errorf("the member at node %d got no event: %v", i+1, err)
		}
	}
	if total != events {
		t.Errorf("the group got %d of %d events", total, events)
	}
}

// Without a fan-out, events wait. Once they are gone, the node closes the connections of subscribers, and no others.
func TestSubscribersAreDisconnectedAfterCompaction(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	ctx := bounded(t)
	c.Fanouts[0].Kill()
	c.Nodes[0].Restart() // it keeps no history for a fan-out that it has not seen
	c.Leader()
	writer, nc := c.Client(), connect.NATS(t, c.URLs[0], nats.NoReconnect())
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.a"))
	must.OK(t, nc.FlushWithContext(ctx))
	last := must.In(t).Get(writer.Put(ctx, "/a", nil))
	for range 10 { // more than a node keeps in memory
		last = must.In(t).Get(writer.Put(ctx, "/large", make([]byte, 1<<20)))
	}
	must.OK(t, must.Err(writer.Compact(ctx, last.Revision, true)))
	must.OK(t, must.Err(writer.Defragment(ctx, c.Nodes[0].Name)))
	c.Fanouts[0].Start()
	if m, err := sub.NextMsgWithContext(ctx); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Fatalf("got %v, %v", m, err)
	}
	c.Nodes[0].AwaitLog("connections=1 ")
	sub = must.In(t).Get(writer.Conn().SubscribeSync("kvwatch.a"))
	must.OK(t, must.Err(writer.Put(ctx, "/a", []byte("next"))))
	expectValues(ctx, t, []*nats.Subscription{sub}, "next")
}

// The stream of a paused node stays behind the compaction, which therefore does not count at the fan-out yet.
func TestStalledStreamExposesNoPurgedValue(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1, OwnUsers: true, NodeFlags: []string{"--election-timeout", "3s"}})
	c.AwaitVersion(len(c.Nodes), roster.Version)
	ctx, leader := bounded(t), c.Leader()
	cl, paused := c.ClientOf(leader), (leader+1)%len(c.Nodes)
	put := func(key, value string) int64 { return must.In(t).Get(cl.Put(ctx, key, []byte(value))).Revision }
	ask := func(subject, body string) string {
		return string(must.In(t).Get(cl.Conn().RequestWithContext(ctx, subject, []byte(body))).Data)
	}
	nc := c.ClientOf(paused).Conn()
	subs := []*nats.Subscription{must.In(t).Get(cl.Conn().SubscribeSync("kvwatch.mark")), must.In(t).Get(nc.SubscribeSync("kvwatch.>"))}
	must.OK(t, nc.FlushWithContext(ctx))
	put("/mark", "1")
	expectValues(ctx, t, subs, "1")
	c.Nodes[paused].Signal(syscall.SIGSTOP)
	defer c.Nodes[paused].Signal(syscall.SIGCONT)
	for range 5 { // more than a stream's window
		put("/large", strings.Repeat("x", 1<<20))
	}
	before, replaced := put("/token", "s3cret")-1, put("/token", "public")
	ask(api.SubjectRetentionPurge, `{"key":"/token"}`)
	must.OK(t, must.Err(cl.Compact(ctx, replaced, false)))
	put("/mark", "2")
	expectValues(ctx, t, subs[:1], "2")
	if got := ask(api.SubjectHistory, fmt.Sprintf(`{"key":"/token","since":"%d"}`, before)); !strings.Contains(got, "are compacted") {
		t.Errorf("the history is %s", got)
	}
}
