package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// A gateway inside a partitioned node cannot move to another node, so its clients must. etcd's member
// answers with a context error after seven seconds, which clientv3 repeats at the next endpoint even if
// the write was applied. The gateway makes the client repeat only what has certainly had no effect.

// errTryElsewhere has the code and the exact text that clientv3 takes for a write that was never sent.
var errTryElsewhere = status.Error(codes.Unavailable, "there is no connection available")

// redirectPause precedes a refusal. clientv3 makes 100 attempts, 25 ms apart if it has a single
// endpoint. Such a client then waits for the partition to heal for as long as it would wait for a leader.
const redirectPause = 50 * time.Millisecond

// redirect sends the calls that a partitioned node cannot serve to the client's other endpoints.
func (l *leadership) redirect(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	// A node that has lost only its routes still follows a leader, and serves reads.
	if l.isPartitioned() && (proposes(req) || (isLinearizableRange(req) && !l.present())) {
		wait.Sleep(ctx, redirectPause)
		return nil, errTryElsewhere
	}
	resp, err := handler(ctx, req)
	// A write whose outcome is unknown ends with ErrGRPCTimeout, which clients do not repeat.
	if err == rpctypes.ErrGRPCNoLeader && proposes(req) && l.isPartitioned() {
		return nil, errTryElsewhere
	}
	return resp, err
}

func isLinearizableRange(req any) bool {
	r, ok := req.(*pb.RangeRequest)
	return ok && !r.Serializable
}

func (l *leadership) isPartitioned() bool { return l.partitioned != nil && l.partitioned() }

// cutOff reports whether a late keep-alive should end its stream, so that the client opens one at another
// endpoint. A partial partition takes too long to detect for that, so a lasting lack of a leader counts too.
func (l *leadership) cutOff() bool {
	switch {
	case l.partitioned == nil:
		return false
	case l.partitioned():
		return true
	case l.present():
		return false
	}
	lost := l.lost.Load()
	return lost != nil && time.Since(*lost) >= l.store.Timing.LeaderWait()
}
