package etcd

import (
	"context"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// streams are the open streams of clients, to be ended when their time has come.
type streams struct {
	mu      sync.Mutex
	all     map[*stream]struct{}
	stopped bool // no more are opened
}

// stream is a stream whose context can be ended for a reason.
type stream struct {
	grpc.ServerStream
	ctx         context.Context
	cancel      context.CancelCauseFunc
	needsLeader bool
	method      *method
	watchers    atomic.Int64 // that its client has
}

func (s *stream) Context() context.Context { return s.ctx }

func (s *stream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil {
		s.method.received.Inc()
	}
	return err
}

func (s *stream) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	if err == nil {
		s.method.sent.Inc()
	}
	if r, ok := m.(*pb.WatchResponse); ok && r.Created != r.Canceled {
		change := int64(1)
		if r.Canceled {
			change = -1
		}
		s.watchers.Add(change)
		s.method.watchers.Add(float64(change))
	}
	return err
}

// serve gives the handler a stream with a context, which ends when the stream must end.
// A handler returns then, even if it waits for a message.
func (s *streams) serve(ctx context.Context, srv any, ss grpc.ServerStream, needsLeader bool, m *method, handler grpc.StreamHandler) error {
	one, err := s.open(ctx, ss, needsLeader, m)
	if err != nil {
		return err
	}
	defer s.close(one)
	err = handler(srv, one)
	// Only end gives a status as the cause, and the client is to know it whatever
	// the handler made of it.
	if cause := context.Cause(one.ctx); cause != nil {
		if _, ok := status.FromError(cause); ok {
			return cause
		}
	}
	return err
}

func (s *streams) open(ctx context.Context, ss grpc.ServerStream, needsLeader bool, m *method) (*stream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil, rpctypes.ErrGRPCStopped
	}
	ctx, cancel := context.WithCancelCause(ctx)
	one := &stream{ServerStream: ss, ctx: ctx, cancel: cancel, needsLeader: needsLeader, method: m}
	if s.all == nil {
		s.all = map[*stream]struct{}{}
	}
	s.all[one] = struct{}{}
	return one, nil
}

func (s *streams) close(one *stream) {
	s.mu.Lock()
	delete(s.all, one)
	s.mu.Unlock()
	one.cancel(nil)
	one.method.watchers.Sub(float64(one.watchers.Load()))
}

func (s *streams) needLeader() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for one := range s.all {
		if one.needsLeader {
			return true
		}
	}
	return false
}

// end ends streams with a status as the reason: those that need a leader, or all,
// and then no more are opened. Of all, a range may go on, which ends by itself as
// unary calls do.
func (s *streams) end(reason error, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = s.stopped || all
	for one := range s.all {
		if all && one.method.name != "RangeStream" || !all && one.needsLeader {
			one.cancel(reason)
		}
	}
}

// endIf ends the streams whose context matches, with a status as the reason.
func (s *streams) endIf(reason error, matches func(context.Context) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for one := range s.all {
		if matches(one.ctx) {
			one.cancel(reason)
		}
	}
}
