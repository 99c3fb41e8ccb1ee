package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/idwindow"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// startRelaying starts three nodes that relay their clients' requests. With its election timeout, a request waits for a leader
// long enough for a busy machine.
func startRelaying(t *testing.T, o harness.Options) (c *harness.Cluster, leader int, followers []int) {
	o.OwnUsers, o.NodeFlags = true, []string{"--election-timeout", "3s"}
	c = harness.Start(t, o)
	c.AwaitVersion(len(c.Nodes), roster.Version)
	leader = c.Leader()
	return c, leader, []int{(leader + 1) % 3, (leader + 2) % 3}
}

// sendOnce sends a request as a plain NATS client does, without an id. The returned function waits for the reply.
func sendOnce(t *testing.T, nc *nats.Conn, inbox, subject, body string, header nats.Header) func() *nats.Msg {
	to := inbox + "." + strings.TrimPrefix(nats.NewInbox(), nats.InboxPrefix)
	replies := must.In(t).Get(nc.SubscribeSync(to))
	must.OK(t, nc.PublishMsg(&nats.Msg{Subject: subject, Reply: to, Header: header, Data: []byte(body)}))
	return func() *nats.Msg { return must.In(t).Get(replies.NextMsgWithContext(bounded(t))) }
}

// awaitWrite waits until a write through a connection succeeds.
func awaitWrite(c *harness.Cluster, nc *nats.Conn) {
	c.Until("a write", func(ctx context.Context) bool {
		reply, err := nc.RequestWithContext(ctx, api.SubjectPut+"up", nil)
		return err == nil && api.ParseError(reply.Header, reply.Data) == nil
	})
}

// logInAsWeb connects a stock client to a node, as the user web.
func logInAsWeb(t *testing.T, c *harness.Cluster, node int) (nc *nats.Conn) {
	c.Until("a login", func(context.Context) bool { // a busy node refuses to check a password
		nc, _ = nats.Connect(c.URLs[node], nats.UserInfo("web", "secret"))
		return nc != nil
	})
	t.Cleanup(nc.Close)
	return nc
}

var addOne = nats.Header{api.HeaderAdd: {"1"}}

// The leader hangs with requests of both followers' clients in its sockets, and serves them when another node has taken over.
func TestRequestsOutliveAHungLeader(t *testing.T) {
	t.Parallel()
	const writes = 200
	c, leader, followers := startRelaying(t, harness.Options{Doors: true})
	root := c.EnableUsers(harness.User("web", "secret", "root")...)
	logIn := func(node int) *nats.Conn { return logInAsWeb(t, c, node) }
	link := natstest.LeafOf(c.Leafs[followers[0]])
	link.Remotes[0].URLs[0].User = url.UserPassword("web", "secret")
	conns := []*nats.Conn{logIn(followers[0]), logIn(followers[1]), connect.NATS(t, natstest.Start(t, &server.Options{LeafNode: link}).ClientURL())}
	for _, nc := range conns {
		awaitWrite(c, nc)
	}

	c.Nodes[leader].Signal(syscall.SIGSTOP)
	var checks []func()
	for i, nc := range conns {
		inbox := nats.NewInbox()
		expect := func(subject, body string, header nats.Header, ok func(*nats.Msg) bool) {
			reply := sendOnce(t, nc, inbox, subject, body, header)
			checks = append(checks, func() {
				if m := reply(); !ok(m) || m.Header[api.HeaderDuplicate] != nil {
					t.Fatalf("connection %d, %s: %v %s", i, subject, m.Header, m.Data)
				}
			})
		}
		succeeds := func(m *nats.Msg) bool { return m.Header[api.HeaderError] == nil }
		for n := range writes {
			expect(fmt.Sprint("kv.put.sum.", i), "", addOne, func(m *nats.Msg) bool { return string(m.Data) == strconv.Itoa(n+1) })
		}
		expect(api.SubjectTxn, `{"then":[{"put":{"key":"/txn","value":"x"}}]}`, nil, succeeds)
		expect(api.SubjectLeaseGrant, `{"ttl":"60s"}`, nil, succeeds)
		expect(api.SubjectLeaseKeepAlive, `{"ids":["00000000000f7f3a"]}`, nil, succeeds)
		expect(fmt.Sprint("kv.lock.locks.", i), `{"ttl":"60s"}`, nil, succeeds)
		expect("kv.put.refused", "", nats.Header{api.HeaderIfRevision: {"1"}}, func(m *nats.Msg) bool {
			return m.Header.Get(api.HeaderError) == string(api.KindCompareFailed)
		})
		expect("kv.put.large", strings.Repeat("x", 100_000), nil, succeeds)
	}
	for _, check := range checks {
		check()
	}

	c.Nodes[leader].Signal(syscall.SIGCONT)
	awaitWrite(c, logIn(leader))
	for i := range conns {
		if kv := must.In(t).Get(root.Get(bounded(t), fmt.Sprint("/sum/", i))); string(kv.Value) != strconv.Itoa(writes) || kv.Author != "web" {
			t.Errorf("connection %d has made %+v", i, kv)
		}
	}
}

// Clients without ids or retries add to their counters while the leader changes. No addition fails, is lost or counts twice.
func TestStockClientsRideThroughLeaderChanges(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *harness.Cluster, int){
		"kill": func(_ *testing.T, c *harness.Cluster, leader int) { c.Nodes[leader].Kill() },
		"stop": func(_ *testing.T, c *harness.Cluster, leader int) { c.Nodes[leader].Terminate() },
		"move": func(t *testing.T, c *harness.Cluster, leader int) {
			next := (leader + 1) % 3
			must.OK(t, c.ClientOf(next).MoveLeader(bounded(t), c.Nodes[next].Name))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, followers := startRelaying(t, harness.Options{})
			ctx, stop := bounded(t), new(atomic.Bool)
			var done atomic.Int64
			var clients sync.WaitGroup
			defer clients.Wait()
			defer stop.Store(true)
			for i := range 32 {
				nc := connect.NATS(t, c.URLs[followers[i%2]])
				awaitWrite(c, nc)
				clients.Go(func() {
					for sum := 1; !stop.Load(); sum++ {
						m, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: fmt.Sprint("kv.put.sum.", i), Header: addOne})
						if err != nil || string(m.Data) != strconv.Itoa(sum) || m.Header[api.HeaderDuplicate] != nil {
							t.Errorf("addition %d of client %d: %+v, %v", sum, i, m, err)
							stop.Store(true)
						}
						done.Add(1)
					}
				})
			}
			more := func() {
				goal := done.Load() + 500
				waittest.Until(t, "more additions", func() bool { return done.Load() >= goal || stop.Load() })
			}
			more()
			change(t, c, leader)
			more()
		})
	}
}

// Two waiters have no message ids of their own. The leader dies when the store has forgotten the id of the first.
func TestLockWaitersOutliveTheLeader(t *testing.T) {
	t.Parallel()
	c, leader, followers := startRelaying(t, harness.Options{})
	nc, cl, inbox := connect.NATS(t, c.URLs[followers[0]]), c.ClientOf(followers[0]), nats.NewInbox()
	awaitWrite(c, nc)
	lock := func(body string) func() *nats.Msg { return sendOnce(t, nc, inbox, "kv.lock.job", body, nil) }
	var queue []client.KeyValue
	awaitQueue := func(n int) {
		waittest.Until(t, fmt.Sprint(n, " contenders"), func() bool {
			queue = must.In(t).Get(cl.Range(bounded(t), client.Prefix("/job/"))).KVs
			return len(queue) == n
		})
	}
	lock(`{"ttl":"1h"}`)()
	forgotten := lock(`{"ttl":"1h","wait":"60s"}`)
	awaitQueue(2)
	must.OK(t, idwindow.Overflow(bounded(t), connect.NATS(t, c.URLs[leader])))
	remembered := lock(`{"ttl":"1h","wait":"60s"}`)
	awaitQueue(3)
	slices.SortFunc(queue, func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })

	c.Nodes[leader].Kill()
	for i, reply := range []func() *nats.Msg{forgotten, remembered} {
		must.OK(t, must.Err(cl.Delete(bounded(t), queue[i].Key)))
		// On a slow machine, the first wait has ended before, so the reply need not say that the lock is held.
		var got kvpb.LockResponse
		if m := reply(); kvjson.Unmarshal(m.Data, &got) != nil || got.Fence != queue[i+1].CreateRevision || m.Header[api.HeaderDuplicate] != nil {
			t.Errorf("waiter %d had the fence %d, and gets %v %s", i, queue[i+1].CreateRevision, m.Header, m.Data)
		}
	}
	awaitQueue(1)
}

// A waiter has moved to another node when it gets the lock. A subscription to all subjects does not hide that its relay is gone.
func TestLockWaiterOutlivesItsNode(t *testing.T) {
	t.Parallel()
	c, leader, followers := startRelaying(t, harness.Options{})
	cl := c.ClientOf(leader)
	nc := connect.NATS(t, c.URLs[followers[0]]+","+c.URLs[followers[1]], nats.DontRandomize())
	awaitWrite(c, nc)
	must.In(t).Get(connect.NATS(t, c.URLs[followers[1]]).Subscribe(">", func(*nats.Msg) {}))
	var first, second kvpb.LockResponse
	must.OK(t, kvjson.Unmarshal(sendOnce(t, nc, nats.NewInbox(), "kv.lock.job", `{"ttl":"1h"}`, nil)().Data, &first))
	reply := sendOnce(t, nc, nats.NewInbox(), "kv.lock.job", `{"ttl":"1h","wait":"60s"}`, nil)
	waittest.Until(t, "the waiter to queue", func() bool { return len(must.In(t).Get(cl.Range(bounded(t), client.Prefix("/job/"))).KVs) == 2 })

	c.Nodes[followers[0]].Terminate()
	waittest.Until(t, "the client to reconnect", func() bool { return nc.ConnectedUrl() == c.URLs[followers[1]] })
	awaitWrite(c, nc) // the leader then knows of its subscription
	must.OK(t, must.Err(cl.Delete(bounded(t), string(first.Key))))
	if m := reply(); kvjson.Unmarshal(m.Data, &second) != nil || !second.Held {
		t.Errorf("the waiter gets %v %s", m.Header, m.Data)
	}
}

// A user's waiter has no message id, and no other node can reach it. So it learns its lease before its node stops.
func TestLockWaiterOfAUserIsToldAtAStop(t *testing.T) {
	t.Parallel()
	c, leader, _ := startRelaying(t, harness.Options{})
	root := c.EnableUsers(harness.User("web", "secret", "root")...)
	nc, inbox := logInAsWeb(t, c, leader), nats.NewInbox()
	awaitWrite(c, nc)
	sendOnce(t, nc, inbox, "kv.lock.job", `{"ttl":"1h"}`, nil)()
	reply := sendOnce(t, nc, inbox, "kv.lock.job", `{"ttl":"1h","wait":"60s"}`, nil)
	queued := func() int { return len(must.In(t).Get(root.Range(bounded(t), client.Prefix("/job/"))).KVs) }
	withID := sendOnce(t, nc, nats.NewInbox(), "kv.lock.job", `{"ttl":"1h","wait":"60s"}`, nats.Header{api.HeaderMsgID: {"own"}})
	waittest.Until(t, "the waiters to queue", func() bool { return queued() == 3 })

	c.Nodes[leader].Terminate()
	must.Equal(t, withID().Header.Get(api.HeaderError), string(api.KindUnavailable))
	var got kvpb.LockResponse
	if m := reply(); kvjson.Unmarshal(m.Data, &got) != nil || got.Held || got.Lease == 0 {
		t.Errorf("the waiter gets %v %s", m.Header, m.Data)
	}
	must.Equal(t, queued(), 3)
}

// Two connections flood a follower in a container of 256 MiB while the leader hangs.
func TestFloodWhileTheLeaderHangs(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "192MiB")
	c, leader, followers := startRelaying(t, harness.Options{})
	at, follower := c.URLs[followers[0]], c.Nodes[followers[0]]
	bystander := connect.NATS(t, at)
	awaitWrite(c, bystander)
	c.Nodes[leader].Signal(syscall.SIGSTOP)
	var stop atomic.Bool
	var floods sync.WaitGroup
	defer floods.Wait()
	defer stop.Store(true)
	var refused atomic.Int64
	for _, size := range []int{100, 16_000} {
		nc, inbox, value := connect.NATS(t, at, nats.NoReconnect()), nats.NewInbox(), make([]byte, size)
		must.In(t).Get(nc.Subscribe(inbox+".*", func(*nats.Msg) { refused.Add(1) }))
		floods.Go(func() {
			for n := 0; n < 200_000 && !stop.Load() && nc.PublishRequest("kv.put.flood", fmt.Sprint(inbox, ".", n), value) == nil; {
				n++
			}
		})
	}
	waittest.Until(t, "the flood to use up its share", func() bool { return refused.Load() > 0 })
	if m := sendOnce(t, bystander, nats.NewInbox(), "kv.put.bystander", "", addOne)(); string(m.Data) != "1" {
		t.Errorf("the bystander gets %v %s", m.Header, m.Data)
	}
	if peak := follower.PeakResidentBytes(); peak > 256<<20 {
		t.Errorf("the follower has taken %d MiB", peak>>20)
	}
}
