package consumer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

const (
	// fakePage is the usual number of entries in a page of the fake store.
	fakePage = 2
	// fakeWindowBytes is the size of the window, which holds no entry of flowBytes.
	fakeWindowBytes = 64 << 10
	ackPrefix       = "$JS.ACK._."
	watchInbox      = "_INBOX.client.watch"
	requestInbox    = "_INBOX.client.request"
)

// fakeNode is a node with one bucket, "b", and one client. It is the Node, the Store and the Route of a
// set, and the feed of its window. Its store is at revision 1 when it is empty.
type fakeNode struct {
	t   *testing.T
	set *Set

	mu       sync.Mutex
	revision int64
	events   []*kvpb.Event
	purgedAt map[*kvpb.Event]int64
	written  chan struct{} // closed and replaced by each write
	bucketID uint64
	denied   bool
	cutOff   bool // the node has no leader
	// afterRead, if set, is called once, after the next read of entries.
	afterRead func()
	sent      []natsbus.Outgoing
	// pageSize is the number of entries in a page, and entriesRead counts those of all pages that replays have read.
	pageSize    int64
	entriesRead int
}

// withNode runs a test with virtual time.
func withNode(t *testing.T, test func(*testing.T, *fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{t: t, revision: 1, purgedAt: map[*kvpb.Event]int64{}, written: make(chan struct{}), bucketID: 1, pageSize: fakePage}
		window := NewWindow(fakeWindowBytes, func() int64 {
			_, revision := n.BucketID("b")
			return revision
		}, func() int64 { return 0 })
		n.set = NewSet(t.Context(), Options{Node: n, Route: n, Store: n, Window: window, Stats: &Stats{}, FlowPrefix: "flow.", AckPrefix: ackPrefix})
		go window.Follow(t.Context(), n, nil)
		go n.set.audit()
		n.set.Interest("", requestInbox, true)
		t.Cleanup(n.set.Wait)
		test(t, n)
	})
}

func (n *fakeNode) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// put writes one revision with a put for each "key=value".
func (n *fakeNode) put(pairs ...string) {
	n.change(func() {
		n.revision++
		for i, pair := range pairs {
			key, value, _ := strings.Cut(pair, "=")
			kv := &kvpb.KeyValue{Key: []byte("/b/" + key), Value: []byte(value), ModRevision: n.revision}
			n.events = append(n.events, &kvpb.Event{Type: kvpb.Event_PUT, Kv: kv, Sub: int64(i), Last: i == len(pairs)-1})
		}
		close(n.written)
		n.written = make(chan struct{})
	})
}

// purge removes the entries of a revision. That makes a revision, but no event.
func (n *fakeNode) purge(revision int64) {
	n.change(func() {
		n.revision++
		for _, e := range n.events {
			if e.Kv.ModRevision == revision {
				n.purgedAt[e] = n.revision
			}
		}
	})
}

func (n *fakeNode) MayRead(string, []byte, []byte) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.denied {
		return api.Errorf(api.KindPermissionDenied, "denied")
	}
	return nil
}

func (n *fakeNode) BucketID(string) (uint64, int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bucketID, n.revision
}

func (n *fakeNode) Current() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cutOff
}

func (n *fakeNode) Lost(int64) bool          { return false }
func (n *fakeNode) Exceeded(string, int) int { return 0 }
func (n *fakeNode) AwaitRoom()               {}

func (n *fakeNode) Send(m *natsbus.Outgoing) bool {
	own := *m
	own.Reply, own.Header = slices.Clone(m.Reply), slices.Clone(m.Header)
	n.change(func() { n.sent = append(n.sent, own) })
	return true
}

// stateAt returns the entries that the bucket has as of a revision. n.mu is locked.
func (n *fakeNode) stateAt(revision int64, lastOnly bool) (entries []*kvpb.Event) {
	for _, e := range n.events {
		if e.Kv.ModRevision > revision || n.purgedAt[e] != 0 && n.purgedAt[e] <= revision {
			continue
		}
		if lastOnly {
			entries = slices.DeleteFunc(entries, func(old *kvpb.Event) bool { return string(old.Kv.Key) == string(e.Kv.Key) })
		}
		entries = append(entries, e)
	}
	return entries
}

func (n *fakeNode) Call(_ context.Context, _ backend.Request, ask, response proto.Message) error {
	if err := n.MayRead("", nil, nil); err != nil {
		return err
	}
	afterRead := func() {}
	n.change(func() {
		switch ask := ask.(type) {
		case *kvpb.BucketEntriesRequest:
			n.readEntries(ask, response.(*kvpb.BucketEntriesResponse))
			if n.afterRead != nil {
				afterRead, n.afterRead = n.afterRead, nil
			}
		case *kvpb.BucketGetRequest:
			for _, e := range n.stateAt(n.revision, false) {
				if e.Kv.ModRevision == ask.Revision && string(e.Kv.Key) == string(ask.Key) {
					response.(*kvpb.BucketGetResponse).Entry = &kvpb.BucketEntry{Event: e}
				}
			}
		}
	})
	afterRead()
	return nil
}

func (n *fakeNode) readEntries(ask *kvpb.BucketEntriesRequest, got *kvpb.BucketEntriesResponse) {
	got.BucketId, got.Revision = n.bucketID, ask.Revision
	if ask.Revision == 0 {
		got.Revision = n.revision
	}
	for _, e := range n.stateAt(got.Revision, ask.LastOnly) {
		if !position.Of(e).After(feed.Position(ask.After)) {
			continue
		}
		got.Count++
		// A page never ends between tied entries.
		tied := len(got.Entries) > 0 && position.Of(got.Entries[len(got.Entries)-1].Event) == position.Of(e)
		got.More = got.More || !tied && (got.Count > n.pageSize || ask.Limit > 0 && got.Count > ask.Limit)
		if !got.More {
			got.Entries = append(got.Entries, &kvpb.BucketEntry{Event: e, ValueBytes: int64(len(e.Kv.Value))})
		}
	}
}

func (n *fakeNode) Do(ctx context.Context, r backend.Request, ask proto.Message) (*nats.Msg, error) {
	var page kvpb.BucketEntriesResponse
	if err := n.Call(ctx, r, ask, &page); err != nil {
		return nil, err
	}
	n.change(func() { n.entriesRead += len(page.Entries) })
	return &nats.Msg{Data: must.In(n.t).Get(proto.Marshal(&page))}, nil
}

func (n *fakeNode) Go(r backend.Request, ask proto.Message, done func(*nats.Msg, error)) {
	done(nil, n.Call(n.t.Context(), r, ask, &kvpb.BucketEntriesResponse{}))
}

// RequestMsgWithContext answers a long poll of the window.
func (n *fakeNode) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	var ask kvpb.FeedRequest
	if err := proto.Unmarshal(m.Data, &ask); err != nil {
		return nil, err
	}
	for {
		page := &kvpb.FeedResponse{}
		var written chan struct{}
		n.change(func() {
			written, page.Through = n.written, feed.Wire(feed.End(n.revision))
			for _, e := range n.events {
				if position.Of(e).After(feed.Position(ask.After)) {
					page.Events = append(page.Events, e)
				}
			}
		})
		if len(page.Events) > 0 {
			return &nats.Msg{Data: must.In(n.t).Get(proto.Marshal(page))}, nil
		}
		select {
		case <-written:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// create creates a consumer, and returns the answer to that request.
func (n *fakeNode) create(name string, config jsapi.ConsumerConfig) (*jsapi.ConsumerInfo, error) {
	body := must.In(n.t).Get(json.Marshal(map[string]any{"stream_name": "KV_b", "config": config}))
	var info *jsapi.ConsumerInfo
	answer := errors.New("the request was not answered")
	err := n.set.Create(ID{Bucket: "b", Name: name}, fair.Sender{}, requestInbox, body, func(i *jsapi.ConsumerInfo, err error) { info, answer = i, err })
	if err != nil {
		return nil, err
	}
	synctest.Wait()
	return info, answer
}

// pull sends a pull to a consumer. Its inbox has a subscription of its own.
func (n *fakeNode) pull(name, body string) {
	n.t.Helper()
	refusal := n.set.Pull(ID{Bucket: "b", Name: name}, fair.Sender{}, requestInbox, []byte(body))
	if refusal != nil {
		n.t.Fatalf("the pull was refused: %s", refusal)
	}
}

// ack acknowledges a delivery, and reports whether its consumer exists.
func (n *fakeNode) ack(m natsbus.Outgoing) bool {
	a, ok := jsapi.ParseAck(strings.TrimPrefix(string(m.Reply), ackPrefix), nil)
	return ok && n.set.Ack("", a)
}

// expect waits until the consumers are idle, and checks and returns the messages since its last call.
// An entry is written as "key@revision/pending", and a status as its description.
func (n *fakeNode) expect(want ...string) (sent []natsbus.Outgoing) {
	n.t.Helper()
	synctest.Wait()
	n.change(func() { sent, n.sent = n.sent, nil })
	var got []string
	for _, m := range sent {
		got = append(got, describe(m))
	}
	if !slices.Equal(got, want) {
		n.t.Fatalf("the client got %q, want %q", got, want)
	}
	return sent
}

func describe(m natsbus.Outgoing) string {
	if m.Subject == "" {
		status, _, _ := strings.Cut(string(m.Header), "\r\n")
		return status[len("NATS/1.0 000 "):]
	}
	reply := string(m.Reply)
	if strings.Contains(reply, fmt.Sprint(wrongSequence)) {
		return "reset"
	}
	tokens := strings.Split(reply, ".")
	if strings.HasPrefix(reply, ackPrefix) {
		tokens = tokens[:len(tokens)-1]
	}
	revision, pending := tokens[len(tokens)-4], tokens[len(tokens)-1]
	return strings.TrimPrefix(m.Subject, "$KV.b.") + "@" + revision + "/" + pending
}

func (*fakeNode) AdmitWatch(_, _ string, _ func(error)) (func(), error) { return func() {}, nil }

func (*fakeNode) ListDurable(_, _ string, _ func() time.Duration, _ func()) func() { return func() {} }
