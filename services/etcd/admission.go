package etcd

import (
	"context"
	"runtime/debug"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdlimits"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

const (
	// callBytes is the overhead charged for each call.
	callBytes = 4 << 10

	// windowBytes bounds the bytes of a busy sender's calls that the gateway passes on to the nodes at a time. It is below a
	// sender's share of a node, because the node would refuse the excess.
	windowBytes = 16 << 20

	// bytesShare is the number of bytes that a single sender can take from each pool of admission. Its share of the pool
	// admission.keys can be larger: see sharesOf.
	bytesShare = 64 << 20

	// uploadBytesMax bounds the bytes of the large writes in progress. That keeps the leader's queue short, which matters because
	// the gateway retries a write whose reply is late. With this bound, the writes of three gateways fit into the leader's limit
	// for writes in progress. While a write is in progress there, its retry waits for the result of the first attempt.
	uploadBytesMax = 4 << 20

	// nodeBytes is the memory that a node with large values needs when it shares a container with the gateway.
	nodeBytes = 80 << 20
)

// admission bounds the unary calls in progress, in bytes.
//
// If a sender has more than windowBytes of reads and writes of keys in progress, its further calls wait, as they would in etcd's
// proposal queue. The gateway has already received these requests, so waiting takes memory. A call is refused only if its sender
// would exceed its share of that memory.
type admission struct {
	keys   *fair.Pool // reads and writes of keys, including those that wait to be passed on
	waits  *fair.Pool // calls that wait for a lock or to win an election
	other  *fair.Pool // releases of locks, leases, health checks, logins and administration
	window *fair.Gate

	responses *budget.Budget
}

// newAdmission returns the admission control for a process with the given memory, in bytes.
func newAdmission(memory int64) admission {
	return admission{
		keys: fair.NewPool(sharesOf(memory, false).keys), waits: fair.NewPool(bytesShare), other: fair.NewPool(bytesShare),
		window:    fair.NewGate(func(own, _, n int64) bool { return own == 0 || own+n <= windowBytes }),
		responses: budget.New(memory, timing.Scale(0).Request()),
	}
}

// shares are the limits on the memory of a gateway's calls, in bytes.
type shares struct {
	keys     int64 // for one sender's calls whose requests have been received
	waiting  int64 // for one sender's large writes that wait before they are received
	reserve  int64 // kept free of one sender's waiting writes, for other senders
	perWrite int   // the most that one waiting write takes: the flow control window of a stream
}

// sharesOf returns the shares for a process with the given memory, in bytes. inNode says that the process also runs a node.
func sharesOf(memory int64, inNode bool) shares {
	heap := min(memory/4*3, debug.SetMemoryLimit(-1))
	keys := max(heap/3, bytesShare)
	s := shares{keys: keys, waiting: keys, reserve: (keys + 2) / 3, perWrite: streamWindowBytes}
	if !resources.MemoryIsScarce() {
		return s
	}
	s.perWrite = smallWindowBytes
	if inNode {
		free := max(memory-nodeBytes, memory/16*3) // a node below 100 MiB cannot have all that it needs
		all := min(
			s.waiting+s.reserve,
			free/5*4,    // the rest is for the goroutines of the calls
			memory/10*3, // two fifths of the heap
		)
		s.waiting = min(keys, all/16*15) // room for a burst matters more here than the reserve
		s.reserve = all - s.waiting
	}
	return s
}

// newTurns returns a queue that lets large writes proceed while their total size is within bytes. Slow uploads can exceed that
// size, which is safe because the type admission still bounds what reaches the nodes.
func newTurns(bytes int64) *fair.Uploads {
	return fair.NewUploads(bytes).WithSpare(min(fair.BurstBytes(), resources.SurplusMemoryBytes()))
}

// newUploads returns the limit at which large writes wait before they are read and admitted.
func newUploads(memory int64, st *upstream.Store, m *metrics) *etcdlimits.Uploads {
	s := sharesOf(memory, st.Node != "")
	return &etcdlimits.Uploads{
		Turns: newTurns(min(fair.UploadBytes(), uploadBytesMax)), Sender: uploader,
		Waiting: fair.NewPoolWithReserve(s.waiting, s.reserve), WaitingBytesMax: s.perWrite,
		Failed: func(method string, err error) {
			c := m.methods[method].start(nil)
			c.end(err)
		},
		Codec: convert.NewCodec(), MessageBytesMax: st.ReceiveBytes(),
	}
}

// serve runs the handler of a call, unless the call's sender has more than its share in progress. A busy sender's reads and
// writes of keys may first wait: see windowBytes.
func (a *admission) serve(ctx context.Context, call *fair.Call, req any, handler grpc.UnaryHandler) (any, error) {
	identify(ctx, call)
	pool, sender, size := a.poolOf(req), call.Sender, int64(proto.Size(req.(proto.Message))+callBytes)
	own, ok := pool.Take(sender, size)
	if !ok {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	defer pool.Add(sender, -size)
	call.Busy = own > fair.Busy*callBytes
	if call.Busy && pool == a.keys {
		if !a.window.Enter(ctx, sender, size) {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		defer a.window.Leave(sender, size)
	}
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
		if len(r.RangeEnd) > 0 { // a delete of a single key may release a lock
			return a.keys
		}
	case *v3lockpb.LockRequest, *v3electionpb.CampaignRequest:
		return a.waits
	}
	return a.other
}
