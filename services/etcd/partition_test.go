package etcd

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// failingKV fails its first put with err, if that is set.
type failingKV struct {
	pb.UnimplementedKVServer
	err  error
	puts atomic.Int64
}

func (s *failingKV) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	if s.puts.Add(1) == 1 && s.err != nil {
		return nil, s.err
	}
	return &pb.PutResponse{}, nil
}

func TestClientRepeatsOnlyWritesWithoutEffect(t *testing.T) {
	for name, c := range map[string]struct {
		partitionedAt int64 // the number of the check that finds a partition
		err           error
		puts          int64
		succeeds      bool
	}{
		"partitioned before the write": {1, nil, 1, true},
		"refused during a partition":   {2, rpctypes.ErrGRPCNoLeader, 2, true},
		"unknown outcome":              {2, rpctypes.ErrGRPCTimeout, 1, false},
		"no leader anywhere":           {0, rpctypes.ErrGRPCNoLeader, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			var checks atomic.Int64
			l := &leadership{partitioned: func() bool { return checks.Add(1) == c.partitionedAt }}
			server, kv := grpc.NewServer(grpc.UnaryInterceptor(l.redirect)), &failingKV{err: c.err}
			pb.RegisterKVServer(server, kv)
			listener := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
			go server.Serve(listener)
			defer server.Stop()
			cli := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: []string{listener.Addr().String()}}))
			defer cli.Close()
			_, err := cli.Put(testContext(t), "k", "v")
			if (err == nil) != c.succeeds || kv.puts.Load() != c.puts || c.succeeds && checks.Load() <= c.partitionedAt {
				t.Errorf("%v, after %d puts and %d checks", err, kv.puts.Load(), checks.Load())
			}
		})
	}
}

func TestKeepAliveLeavesALeaderlessNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		l := &leadership{store: new(upstream.Store), partitioned: func() bool { return false }, until: began.Add(time.Hour)}
		l.lost.Store(&began)
		r := &renewer{sending: true, cutOff: l.cutOff}
		_, err := r.renewed(t.Context(), must.In(t).Get(r.join(7)))
		if !same(err, rpctypes.ErrGRPCTimeout) || time.Since(began) != l.store.Timing.LeaderWait() {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
