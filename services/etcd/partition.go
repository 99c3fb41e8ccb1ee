package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// A gateway inside a partitioned node cannot switch to another node, so its clients must switch to another gateway. For
// comparison, a partitioned etcd member answers with a context error after seven seconds, and clientv3 then retries at the next
// endpoint even if the write was applied. This gateway makes the client retry only requests that have certainly had no effect.

// errTryElsewhere has the code and the exact text that clientv3 takes for a write that was never sent.
var errTryElsewhere = status.Error(codes.Unavailable, "there is no connection available")

// redirectPause is the delay before a partitioned gateway refuses a call. clientv3 makes 100 attempts, 25 ms apart if it has a
// single endpoint. With this delay, a client with a single endpoint waits for the partition to heal for as long as it would wait
// for a leader.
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

// cutOff reports whether a lease keep-alive whose reply is late should end its stream, so that the client opens a new stream at
// another endpoint. That is the case if the node is partitioned. Detecting a partial partition takes too long to save the lease,
// so a node that has had no leader for a while also counts as cut off.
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
