package natskv

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const patience = time.Minute

// fakeNode has the bucket b, and produces what real nodes do only by chance or with old data. The
// tests against those are in tests/natskv.
type fakeNode struct {
	mu          sync.Mutex
	revision    int64
	compacted   int64
	pageEntries int64 // the limit of a request that has none
	entries     []*kvpb.Event
	feeds       chan func(*nats.Msg) // the polls that wait
}

func (*fakeNode) Lost(int64) bool                    { return false }
func (*fakeNode) Purged() int64                      { return 0 }
func (*fakeNode) RefusesPlainWrite(_, _ string) bool { return false }
func (*fakeNode) Stamp() stamp.Stamp                 { return stamp.Stamp{} }
func (*fakeNode) ElectionTimeout() time.Duration     { return 0 }

func (*fakeNode) AdmitWatch(_, _ string, _ func(error)) (func(), error)            { return func() {}, nil }
func (*fakeNode) ListDurable(_, _ string, _ func() time.Duration, _ func()) func() { return func() {} }

func (n *fakeNode) put(key string, revision int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.entries = slices.DeleteFunc(n.entries, func(e *kvpb.Event) bool { return string(e.Kv.Key) == "/b/"+key })
	n.entries, n.revision = append(n.entries, &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte("/b/" + key), ModRevision: revision}}), revision
}

func (n *fakeNode) Submit(_ string, m *nats.Msg, done func(*nats.Msg)) bool {
	if m.Subject == api.SubjectFeed {
		n.feeds <- done
		return true
	}
	var ask kvpb.BucketEntriesRequest
	proto.Unmarshal(m.Data, &ask)
	done(n.page(&ask))
	return true
}

func (n *fakeNode) page(ask *kvpb.BucketEntriesRequest) *nats.Msg {
	n.mu.Lock()
	defer n.mu.Unlock()
	page := &kvpb.BucketEntriesResponse{Revision: ask.Revision, BucketId: 1}
	if ask.Revision == 0 {
		page.Revision = n.revision
	} else if ask.Revision < n.compacted {
		e := api.Errorf(api.KindCompacted, "compacted")
		return &nats.Msg{Header: e.Header(), Data: e.Body()}
	}
	ask.Limit = cmp.Or(ask.Limit, n.pageEntries)
	last := int64(0)
	for _, e := range n.entries {
		revision := e.Kv.ModRevision
		if revision > page.Revision || !(api.Position{Revision: revision}).After(feed.Position(ask.After)) {
			continue
		}
		page.Count++
		page.More = page.More || ask.Limit > 0 && int64(len(page.Entries)) >= ask.Limit && revision != last
		if !page.More {
			page.Entries, last = append(page.Entries, &kvpb.BucketEntry{Event: e}), revision
		}
	}
	body, _ := proto.Marshal(page)
	return &nats.Msg{Data: body}
}

func (n *fakeNode) Revision() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.revision
}

func (n *fakeNode) MayRead(string, []byte, []byte) error { return nil }
func (n *fakeNode) BucketID(string) (uint64, int64)      { return 1, n.Revision() }
func (n *fakeNode) AllowsTTL(string) bool                { return false }
func (n *fakeNode) Current() bool                        { return true }

func serve(t *testing.T, node *fakeNode) *nats.Conn {
	t.Helper()
	node.feeds = make(chan func(*nats.Msg), 1000)
	return serveNode(t, node, NewMetrics())
}

func serveNode(t *testing.T, node Node, metrics *Metrics) *nats.Conn {
	t.Helper()
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret"})
	must.OK(t, err)
	t.Cleanup(bus.Close)
	wait, err := Start(t.Context(), Config{Node: node, Name: "a", Bus: bus, Metrics: metrics, Logger: slog.New(slog.DiscardHandler)})
	must.OK(t, err)
	t.Cleanup(wait)
	return connect.NATS(t, bus.URL())
}

func ask(t *testing.T, nc *nats.Conn, subject, body string) *nats.Msg {
	t.Helper()
	m, err := nc.Request(subject, []byte(body), patience)
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return m
}

func createPull(t *testing.T, nc *nats.Conn, name, settings string) {
	t.Helper()
	ask(t, nc, "$JS.API.CONSUMER.CREATE.KV_b."+name, `{"stream_name":"KV_b","config":{"inactive_threshold":600000000000`+settings+`}}`)
}

// expectPulls pulls one entry at a time. Each is KEY:PENDING.
func expectPulls(t *testing.T, nc *nats.Conn, name, entries string) {
	t.Helper()
	for want := range strings.FieldsSeq(entries) {
		m := ask(t, nc, "$JS.API.CONSUMER.MSG.NEXT.KV_b."+name, "1")
		if got := strings.TrimPrefix(m.Subject, "$KV.b.") + ":" + m.Reply[strings.LastIndexByte(m.Reply, '.')+1:]; got != want {
			t.Fatalf("pulled %s %v, want %s", got, m.Header, want)
		}
	}
}

// Restored keys of one revision have the same position.
func TestEntriesThatSharePositions(t *testing.T) {
	node := &fakeNode{}
	for i, revision := range []int64{1, 2, 2, 2, 3} {
		node.put(fmt.Sprint(i), revision)
	}
	nc := serve(t, node)
	createPull(t, nc, "all", "")
	expectPulls(t, nc, "all", "0:4 1:3 2:2 3:1 4:0")
	createPull(t, nc, "inside", `,"deliver_policy":"by_start_sequence","opt_start_seq":3`)
	expectPulls(t, nc, "inside", "1:3 2:2 3:1 4:0")
	createPull(t, nc, "after", `,"deliver_policy":"by_start_sequence","opt_start_seq":2`)
	expectPulls(t, nc, "after", "1:3")
}

// The revision of each page is compacted before the next one is read.
func TestCompactionDuringInitialValues(t *testing.T) {
	node := &fakeNode{pageEntries: 1, compacted: 4}
	keys := []string{"a", "b", "c"}
	for i, key := range keys {
		node.put(key, int64(i+1))
	}
	nc := serve(t, node)
	entries := must.In(t).Get(nc.SubscribeSync(nc.NewInbox()))
	ask(t, nc, "$JS.API.CONSUMER.CREATE.KV_b.c", fmt.Sprintf(`{"stream_name":"KV_b","config":{"deliver_policy":"last_per_subject","deliver_subject":%q}}`, entries.Subject))
	for _, key := range keys {
		m := must.In(t).Get(entries.NextMsg(patience))
		if m.Subject != "$KV.b."+key {
			t.Fatalf("got %s %v, want %s", m.Subject, m.Header, key)
		}
	}
}

// The pending count is 0 only at the last key, although the others were overwritten meanwhile.
func TestOverwritesDuringPulledInitialValues(t *testing.T) {
	node := &fakeNode{}
	for i, key := range []string{"a", "b", "c"} {
		node.put(key, int64(i+1))
	}
	nc := serve(t, node)
	createPull(t, nc, "c", `,"deliver_policy":"last_per_subject"`)
	expectPulls(t, nc, "c", "a:2")
	node.put("b", 4)
	node.put("a", 5)
	expectPulls(t, nc, "c", "c:1 b:1 a:0")
}

// A node that has installed a snapshot has a gap in its feed.
func TestGapInTheFeed(t *testing.T) {
	node := &fakeNode{}
	node.put("a", 1)
	nc := serve(t, node)
	createPull(t, nc, "c", "")
	expectPulls(t, nc, "c", "a:0")
	node.put("b", 2)
	go answerPolls(t.Context(), node, api.Errorf(api.KindCompacted, "compacted"))
	expectPulls(t, nc, "c", "b:0")
}

// answerPolls fails every poll, at a modest rate.
func answerPolls(ctx context.Context, node *fakeNode, e *api.Error) {
	for {
		select {
		case done := <-node.feeds:
			done(&nats.Msg{Header: e.Header(), Data: e.Body()})
			time.Sleep(10 * time.Millisecond)
		case <-ctx.Done():
			return
		}
	}
}

func TestServiceStartsAgainAfterAFault(t *testing.T) {
	t.Parallel()
	node := &fakeNode{}
	node.put("a", 1)
	nc := serve(t, node)
	createPull(t, nc, "c", "")
	go answerPolls(t.Context(), node, api.Errorf(api.KindPermissionDenied, "the feed cannot be continued"))
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if m, err := nc.Request("$JS.API.CONSUMER.INFO.KV_b.c", nil, time.Second); err == nil && strings.Contains(string(m.Data), "consumer not found") {
			return
		}
	}
	t.Fatal("the consumer outlives its feed, or the service does not come back")
}

// slowNode needs ten seconds for a page, and refuses a read that has less.
type slowNode struct{ *fakeNode }

func (n slowNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	if timeout, _ := time.ParseDuration(m.Header.Get(api.HeaderTimeout)); m.Subject == api.SubjectFeed || timeout >= 10*time.Second {
		return n.fakeNode.Submit(principal, m, done)
	}
	e := api.Errorf(api.KindTimeout, "the read did not finish")
	done(&nats.Msg{Header: e.Header(), Data: e.Body()})
	return true
}

func TestPagesOutlastTheDefaultTimeout(t *testing.T) {
	node := &fakeNode{feeds: make(chan func(*nats.Msg), 1000)}
	node.put("a", 1)
	node.put("b", 2)
	nc := serveNode(t, slowNode{node}, NewMetrics())
	createPull(t, nc, "c", "")
	expectPulls(t, nc, "c", "a:1 b:0")
}
