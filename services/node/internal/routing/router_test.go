package routing

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/wire"
)

// node is a Handler whose standing the test sets.
type node struct {
	standing atomic.Pointer[Standing]
	relaysTo atomic.Pointer[string]
}

func (n *node) Standing() Standing                    { return *n.standing.Load() }
func (n *node) Follow(leader string, _ uint64)        { n.relaysTo.Store(&leader) }
func (*node) ServeRequest(*wire.Operation, *nats.Msg) {}
func (*node) ServeStatus(*nats.Msg)                   {}
func (*node) ServeFanout(*nats.Msg)                   {}

func startClients(t *testing.T) *natsbus.ClientBus {
	t.Helper()
	clients, err := cluster.NewView(cluster.Options{
		Name: "one", DataDir: t.TempDir(), Secret: "a-secret-of-this-test", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler),
	}).StartClients(func(natsbus.Credentials) (natsbus.Client, error) { return natsbus.Client{}, nil })
	must.OK(t, err)
	t.Cleanup(clients.Close)
	return clients
}

// The role can change at any moment of the start. In the end the node subscribes to what its last
// role requires, and to nothing else.
func TestSubscriptionsFollowTheRole(t *testing.T) {
	clients := startClients(t)
	cases := []Standing{
		{Role: replica.Role{Leader: 1, Leading: true, Serving: true}, Leader: "one", Reads: true},
		{Role: replica.Role{Leader: 1, Leading: true}, Leader: "", Reads: true},
		{Role: replica.Role{Leader: 2}, Leader: "two", Reads: false},
		{Role: replica.Role{Leader: 2}, Leader: "", Reads: false},
		{Role: replica.Role{}, Leader: "", Reads: true},
	}
	for seed := range 40 {
		rng, n := rand.New(rand.NewPCG(uint64(seed), 0)), &node{}
		n.standing.Store(&Standing{})
		r, err := NewRouter("one", clients, n)
		must.OK(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		var running sync.WaitGroup
		history := []int{rng.IntN(len(cases)), rng.IntN(len(cases)), seed % len(cases)}
		for i, startsAt := 0, rng.IntN(len(history)+1); i <= len(history); i++ {
			if i == startsAt {
				must.OK(t, r.Start())
				running.Go(func() {
					if err := r.Run(ctx, func() {}); err != nil {
						t.Error(err)
					}
				})
			}
			if i < len(history) {
				n.standing.Store(&cases[history[i]])
				r.Refresh()
			}
		}
		for range 2 { // once the second is taken, the first has been handled
			r.Refresh()
			wait.Until(ctx, func() bool { return len(r.changed) == 0 })
		}
		must.OK(t, errors.Join(r.conn.Flush(), r.writeConn.Flush(), r.inner.Flush()))
		last := cases[history[2]]
		for subject, want := range map[string]bool{
			api.SubjectFeedLeader: last.Role.Serving, api.SubjectPut + "x": true, api.SubjectGet + "x": last.Reads,
		} {
			if clients.Interest(subject) != want {
				t.Fatalf("seed %d, cases %v: subscribed to %s: %t", seed, history, subject, !want)
			}
		}
		cancel()
		running.Wait()
		r.conn.Close()
		r.writeConn.Close()
		r.inner.Close()
	}
}

// Writes go to the leader that Raft knows, also from a node that has not applied an entry of its term. They always pass its relay.
func TestWayOfWritesToTheLeader(t *testing.T) {
	clients, n := startClients(t), &node{}
	now := Standing{Role: replica.Role{Term: 5, Leader: 2}, Elected: "two"}
	n.standing.Store(new(now))
	r := must.In(t).Get(NewRouter("one", clients, n))
	must.OK(t, r.Start())
	nc := must.In(t).Get(clients.Delegate())
	sent := must.In(t).Get(nc.SubscribeSync("kvat.*." + api.SubjectBucketWrite))
	expect := func(receiver string) {
		t.Helper()
		if r.WriteTerm() != 5 || r.Local(api.SubjectBucketWrite) != nil {
			t.Fatalf("writes go to the term %d, or are served by this node", r.WriteTerm())
		}
		must.OK(t, nc.Publish(api.SubjectBucketWrite, nil))
		if got := must.In(t).Get(sent.NextMsg(3 * time.Minute)).Subject; got != natsbus.At(receiver)+api.SubjectBucketWrite {
			t.Fatalf("a write goes to %s, not to the node %s", got, receiver)
		}
	}
	expect("one")
	if leader := *n.relaysTo.Load(); leader != "two" {
		t.Fatalf("writes are relayed to %q", leader)
	}

	must.OK(t, errors.Join(r.Leave(), r.Drain(t.Context())))
	expect("one")

	n.standing.Store(&Standing{Role: replica.Role{Term: 6}})
	must.OK(t, r.Update())
	if r.WriteTerm() != 0 || r.Local(api.SubjectBucketWrite) == nil || *n.relaysTo.Load() != "" {
		t.Errorf("without a leader, writes go to the term %d, or leave this node", r.WriteTerm())
	}
}

// A standby takes no share of other servers' requests, with or without a leader, until it is promoted.
func TestStandbyAnswersOnlyItsOwnClients(t *testing.T) {
	clients, n := startClients(t), &node{}
	n.standing.Store(&Standing{Standby: true})
	r := must.In(t).Get(NewRouter("one", clients, n))
	must.OK(t, r.Start())
	inner := must.In(t).Get(clients.Internal())
	for _, now := range []Standing{
		{Standby: true, Reads: true, Role: replica.Role{Leader: 2}, Leader: "two"},
		{Standby: true, Reads: true},
		{Reads: true},
	} {
		n.standing.Store(&now)
		must.OK(t, errors.Join(r.Update(), r.conn.Flush(), r.reserved.Flush(), r.writeConn.Flush(), r.inner.Flush()))
		for _, subject := range []string{api.SubjectStatus, api.SubjectGet + "x", api.SubjectFeed, natsbus.SubjectUnknown + "kv.x"} {
			if clients.Interest(subject) == now.Standby {
				t.Errorf("%+v: subscribed to %s: %t", now, subject, now.Standby)
			}
		}
		if !now.Standby {
			continue
		}
		if _, err := inner.Request(feed.SubjectAny, nil, 3*time.Minute); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("%+v: a poll of the fan-out: %v", now, err)
		}
		if r.Local(api.SubjectGet+"x") == nil {
			t.Errorf("%+v: it does not answer the reads of its own clients", now)
		}
	}
}

// A leader that stops may learn of its successor only after it has unsubscribed. An error at that
// point would stop the node as a failure, without its final checkpoint.
func TestRoleChangesDuringTheDrain(t *testing.T) {
	n := &node{}
	n.standing.Store(&Standing{Role: replica.Role{Term: 5, Leader: 1, Leading: true, Serving: true}, Leader: "one", Reads: true})
	r := must.In(t).Get(NewRouter("one", startClients(t), n))
	must.OK(t, errors.Join(r.Start(), r.Leave(), r.Drain(t.Context())))

	n.standing.Store(&Standing{Role: replica.Role{Term: 6, Leader: 2}, Leader: "two", Reads: true})
	must.OK(t, r.Update())
	if r.WriteTerm() != 6 || r.Local(api.SubjectPut+"x") != nil {
		t.Errorf("writes go to the term %d, or stay at this node", r.WriteTerm())
	}
}
