package etcd

import (
	"context"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// Who locks by the service and who locks by package concurrency stand in the same
// queue.
func TestLock(t *testing.T) {
	t.Parallel()
	s, ctx := startStack(t), testContext(t)
	locks := v3lockpb.NewLockClient(s.conn)
	lease := grantLease(t, s.etcd)
	held, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("job"), Lease: int64(lease)})
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("job/%x", lease); string(held.Key) != want || held.Header.Revision == 0 {
		t.Errorf("key %s, want %s; %v", held.Key, want, held.Header)
	}
	session, err := concurrency.NewSession(s.etcd)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	other := concurrency.NewMutex(session, "job")
	if err := other.TryLock(ctx); err != concurrency.ErrLocked {
		t.Errorf("locked twice: %v", err)
	}
	got := make(chan error, 1)
	go func() { got <- other.Lock(ctx) }()
	if _, err := locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}); err != nil {
		t.Fatal(err)
	}
	if err := <-got; err != nil {
		t.Fatal(err)
	}
	// A lock without a lease gets one; who gives up leaves the queue.
	short, cancel := context.WithCancel(ctx)
	go func() {
		_, err := locks.Lock(short, &v3lockpb.LockRequest{Name: []byte("job")})
		got <- err
	}()
	waiting := func(n int64) func() bool {
		return func() bool {
			r, err := s.etcd.Get(ctx, "job/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			return err == nil && r.Count == n
		}
	}
	waittest.Until(t, "a second one in the queue", waiting(2))
	// The lease of who waits is its own to keep alive: the gateway does not.
	brief, err := s.etcd.Grant(ctx, 8) // in which it can stand in the queue on any machine
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = locks.Lock(short, &v3lockpb.LockRequest{Name: []byte("job"), Lease: int64(brief.ID)}) }()
	waittest.Until(t, "a third one in the queue", waiting(3))
	waittest.Until(t, "the end of its lease", waiting(2))
	cancel()
	if err := <-got; status.Code(err) != codes.Canceled {
		t.Errorf("given up: %v", err)
	}
	waittest.Until(t, "the queue without it", waiting(1))
	_, err = locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("job"), Lease: 12345})
	if !same(err, status.Error(codes.Unknown, "etcdserver: requested lease not found")) {
		t.Errorf("a lease that is not there: %v", err)
	}
}

func TestElection(t *testing.T) {
	s, ctx := startStack(t), testContext(t)
	elections := v3electionpb.NewElectionClient(s.conn)
	name := []byte("boss")
	refused := func(what string, err error, text string) {
		t.Helper()
		if !same(err, status.Error(codes.Unknown, text)) {
			t.Errorf("%s: %v", what, err)
		}
	}
	_, err := elections.Leader(ctx, &v3electionpb.LeaderRequest{Name: name})
	refused("nobody leads", err, "election: no leader")
	_, err = elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{})
	refused("proclaim without a key", err, `"leader" field must be provided`)
	_, err = elections.Resign(ctx, &v3electionpb.ResignRequest{})
	refused("resign without a key", err, `"leader" field must be provided`)

	observed, err := elections.Observe(ctx, &v3electionpb.LeaderRequest{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	observe := func(want string) {
		t.Helper()
		if r, err := observed.Recv(); err != nil || string(r.Kv.Value) != want {
			t.Errorf("observed %v %v, want %s", r, err, want)
		}
	}
	lease := grantLease(t, s.etcd)
	won, err := elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: int64(lease), Value: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	if l := won.Leader; string(l.Name) != "boss" || string(l.Key) != fmt.Sprintf("boss/%x", lease) || l.Lease != int64(lease) || l.Rev != won.Header.Revision {
		t.Errorf("%v", won)
	}
	observe("a")
	if _, err := elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("b")}); err != nil {
		t.Error(err)
	}
	observe("b")
	if l, err := elections.Leader(ctx, &v3electionpb.LeaderRequest{Name: name}); err != nil || string(l.Kv.Value) != "b" || string(l.Kv.Key) != string(won.Leader.Key) {
		t.Errorf("%v %v", l, err)
	}
	if _, err := elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.Leader}); err != nil {
		t.Error(err)
	}
	_, err = elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("c")})
	refused("proclaim after resigning", err, "election: not leader")
}

func grantLease(t *testing.T, c *clientv3.Client) clientv3.LeaseID {
	t.Helper()
	l, err := c.Grant(testContext(t), 60)
	if err != nil {
		t.Fatal(err)
	}
	return l.ID
}
