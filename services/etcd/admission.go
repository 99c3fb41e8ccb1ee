package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
)

const (
	// callBytes is the overhead charged for each call.
	callBytes = 4 << 10
	// busyBytes is what a sender holds of a pool before its further calls are batched apart from others.
	busyBytes = 128 * callBytes

	// What a single sender can take of each pool.
	keyBytesShare   = 64 << 20
	waitBytesShare  = 48 << 20
	otherBytesShare = 48 << 20
)

// admission bounds the unary calls in progress, in bytes.
type admission struct {
	keys  *fair.Pool // reads and writes of keys
	waits *fair.Pool // for a lock or a leadership
	other *fair.Pool // releases of locks, leases, health checks, logins and administration

	responses *budget.Budget
}

func newAdmission() admission {
	return admission{fair.NewPool(keyBytesShare), fair.NewPool(waitBytesShare), fair.NewPool(otherBytesShare), budget.New(budget.MemoryBytes(), requestTimeout)}
}

// serve runs a handler, unless the call's sender has more than its share in progress.
func (a *admission) serve(ctx context.Context, call *fair.Call, req any, handler grpc.UnaryHandler) (any, error) {
	identify(ctx, call)
	pool, sender, size := a.poolOf(req), call.Sender, int64(proto.Size(req.(proto.Message))+callBytes)
	own, ok := pool.Take(sender, size)
	if !ok {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	defer pool.Add(sender, -size)
	call.Busy = own > busyBytes
	switch req.(type) {
	case *pb.RangeRequest, *pb.DeleteRangeRequest, *pb.TxnRequest:
		return a.responses.Serve(ctx, req, handler)
	}
	return handler(ctx, req)
}

func (a *admission) poolOf(req any) *fair.Pool {
	switch r := req.(type) {
	case *pb.RangeRequest, *pb.PutRequest, *pb.TxnRequest:
		return a.keys
	case *pb.DeleteRangeRequest:
		if len(r.RangeEnd) > 0 { // else it may release a lock
			return a.keys
		}
	case *v3lockpb.LockRequest, *v3electionpb.CampaignRequest:
		return a.waits
	}
	return a.other
}
