package watch_test

import (
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	patience = 3 * time.Minute
	secret   = "secret-of-the-tests"
)

// node is a storage node as the fan-out sees it: a history that tests write, and a receiver of events, on a real client bus.
type node struct {
	t    testing.TB
	bus  *natsbus.ClientBus
	leaf string // address for leaf nodes
	*receiver

	mu         sync.Mutex
	events     []*kvpb.Event
	revision   int64
	compacted  int64
	changed    chan struct{} // closed and replaced on a commit
	lag        int64         // how much lower the revision in a page is than the true one
	checks     int           // of a revision, by linearizable reads
	polls      int           // of the feed, that wait
	users      uint64        // their revision
	slowKeys   atomic.Bool   // pages without values take longer than a request waits for them
	lateEvents atomic.Bool   // the next poll that waits for events gets them late
}

// lateBy is less than the fan-out waits for an answer.
const lateBy = 300 * time.Millisecond

// member announces a node of the cluster.
type member struct{}

func (member) Announced() identity.Identity {
	return identity.Identity{Kind: identity.Node, UID: "00ff", Version: 8}
}
func (member) Met(identity.Identity) {}

func startNode(t testing.TB) *node {
	t.Helper()
	leaf, reserved, err := svc.ReserveFree()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reserved.Close() })
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "node-1", Listen: "127.0.0.1:0",
		RouteListen: "127.0.0.1:0", Doors: natsbus.Doors{Leaf: leaf}, ClusterName: "kvorum", Secret: secret, Cluster: member{},
		Login: func(c natsbus.Credentials) (natsbus.Client, error) {
			return natsbus.Client{Principal: c.User, Allow: []string{api.SubjectProgress}}, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bus.Close)
	n := &node{t: t, bus: bus, leaf: leaf, changed: make(chan struct{})}
	n.receiver = startReceiver(t, bus, 0)
	nc, err := bus.Internal()
	if err != nil {
		t.Fatal(err)
	}
	for subject, h := range map[string]nats.MsgHandler{
		feed.SubjectLeader: func(m *nats.Msg) { go n.poll(m) },
		feed.SubjectAny:    func(m *nats.Msg) { go n.poll(m) },
	} {
		if _, err := nc.Subscribe(subject, h); err != nil {
			t.Fatal(err)
		}
	}
	must.In(t).Get(must.In(t).Get(bus.Service()).Subscribe(natsbus.As("*")+api.SubjectRangeAt, n.rangeAt))
	return n
}

// commit adds a revision that puts the keys, and gives its number.
func (n *node) commit(keys ...string) int64 { return n.commitMore(0, keys...) }

// commitMore is commit with so many bytes more in each value.
func (n *node) commitMore(bytes int, keys ...string) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.revision++
	for i, key := range keys {
		n.events = append(n.events, &kvpb.Event{Sub: int64(i), Last: i == len(keys)-1, Kv: &kvpb.KeyValue{
			Key: []byte(key), Value: append(fmt.Appendf(nil, "%s at %d", key, n.revision), make([]byte, bytes)...),
			CreateRevision: n.revision, ModRevision: n.revision, Version: 1}})
	}
	n.applied(n.events[len(n.events)-len(keys):], n.revision)
	close(n.changed)
	n.changed = make(chan struct{})
	return n.revision
}

func (n *node) compact(revision int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.compacted = revision
}

// rangeAt answers a linearizable read without keys.
func (n *node) rangeAt(m *nats.Msg) {
	var req kvpb.RangeAtRequest
	must.OK(n.t, proto.Unmarshal(m.Data, &req))
	n.mu.Lock()
	defer n.mu.Unlock()
	n.checks++
	var reply nats.Msg
	if req.Revision > n.revision {
		e := api.Errorf(api.KindFutureRevision, "not yet")
		reply = nats.Msg{Header: e.Header(), Data: e.Body()}
	}
	_ = m.RespondMsg(&reply)
}

func (n *node) page(req *kvpb.FeedRequest) (*kvpb.FeedResponse, <-chan struct{}, *api.Error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	after := feed.Position(req.After)
	if after.Revision+1 < n.compacted {
		return nil, nil, &api.Error{Kind: api.KindCompacted, Message: "compacted", Compacted: n.compacted}
	}
	resp := &kvpb.FeedResponse{Through: feed.Wire(after), Compacted: n.compacted, Revision: n.revision - n.lag, Node: "node-1", AuthRevision: n.users}
	i := sort.Search(len(n.events), func(i int) bool { return position.Of(n.events[i]).After(after) })
	for _, e := range n.events[i:min(i+1000, len(n.events))] {
		if req.PrevKv {
			e = proto.CloneOf(e)
			e.PrevKv = &kvpb.KeyValue{Key: e.Kv.Key, Value: []byte("before"), Version: 1}
		}
		keys := fanout.Range{Key: req.Key, End: req.RangeEnd}
		if keys.Contains(e.Kv.Key) {
			resp.Events = append(resp.Events, e)
		}
		resp.Through = feed.Wire(fanout.Reached(e))
	}
	return resp, n.changed, nil
}

func (n *node) poll(m *nats.Msg) {
	req := new(kvpb.FeedRequest)
	if err := proto.Unmarshal(m.Data, req); err != nil {
		n.t.Error(err)
	}
	if m.Header.Get(delivery.HeaderKeysOnly) != "" && n.slowKeys.Load() {
		time.Sleep(2500 * time.Millisecond)
	}
	timeout := time.After(time.Duration(req.WaitMillis) * time.Millisecond)
	for {
		resp, next, failed := n.page(req)
		if failed != nil {
			_ = m.RespondMsg(&nats.Msg{Header: failed.Header(), Data: failed.Body()})
			return
		}
		if len(resp.Events) == 0 && timeout != nil {
			n.waits(1)
			select {
			case <-next:
			case <-timeout:
				timeout = nil
			}
			n.waits(-1)
			continue
		}
		if req.WaitMillis > 0 && len(resp.Events) > 0 && n.lateEvents.Swap(false) {
			time.Sleep(lateBy)
		}
		body, err := proto.Marshal(resp)
		if err != nil {
			n.t.Error(err)
		}
		_ = m.Respond(body)
		return
	}
}

func (n *node) waits(more int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.polls += more
}

// followed waits until so many replicas wait for the next page of the feed.
func (n *node) followed(replicas int) {
	n.t.Helper()
	waittest.Until(n.t, fmt.Sprint(replicas, " follow"), func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.polls == replicas
	})
}
