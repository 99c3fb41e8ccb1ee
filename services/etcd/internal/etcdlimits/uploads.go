package etcdlimits

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Uploads bounds the large writes that one gRPC server receives at a time.
type Uploads struct {
	Turns *fair.Uploads
	// Waiting bounds the memory of the requests that wait for an upload slot. Each counts with its size, up to WaitingBytesMax,
	// which is at least the flow control window of a stream.
	Waiting         *fair.Pool
	WaitingBytesMax int
	// Sender identifies a call that is not authenticated yet.
	Sender func(context.Context) fair.Sender
	// Failed is called for a call that gets no upload slot, because no interceptor sees such a call.
	Failed func(method string, err error)

	// Codec and MessageBytesMax must equal the options of the gRPC server.
	Codec           encoding.CodecV2
	MessageBytesMax int

	cutoff cutoff
}

// Apply returns a service whose puts and transactions are subject to the limit.
func (l *Uploads) Apply(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	if VerifyUploads() != nil {
		return desc
	}
	return l.apply(desc)
}

func (l *Uploads) apply(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	limited := *desc
	limited.Methods = slices.Clone(desc.Methods)
	for i, m := range desc.Methods {
		if name := "/" + desc.ServiceName + "/" + m.MethodName; name != pb.KV_Put_FullMethodName && name != pb.KV_Txn_FullMethodName {
			continue
		}
		limited.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (_ any, err error) {
			s, ok := grpc.ServerTransportStreamFromContext(ctx).(uploadStream)
			if !ok {
				return m.Handler(srv, ctx, decode, interceptor)
			}
			c := &uploadCall{limit: l, stream: s}
			defer func() { c.end(err == nil && ctx.Err() == nil) }()
			return m.Handler(srv, ctx, func(request any) error { return c.receive(ctx, request) }, interceptor)
		}
	}
	return &limited
}

// begin waits for an upload slot for a request of the given size. While it waits, the number of bytes in counted is charged to
// l.Waiting.
func (l *Uploads) begin(ctx context.Context, size, counted int) (*fair.Upload, error) {
	sender := l.Sender(ctx)
	if _, ok := l.Waiting.Take(sender, int64(counted)); !ok {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	defer l.Waiting.Add(sender, -int64(counted))
	turn := l.Turns.Begin(ctx, sender, size)
	if turn != nil && l.cutoff.missed(ctx) { // too close to its deadline: let any waiting calls go first
		turn.End()
		turn = l.Turns.Begin(ctx, sender, size)
	}
	if turn != nil {
		return turn, nil
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}
