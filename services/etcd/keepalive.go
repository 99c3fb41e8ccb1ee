package etcd

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

const (
	// renewalsWaitingMax bounds the requests of api.MaxKeepAliveIDs leases that
	// wait for the one that is under way.
	renewalsWaitingMax = 100
	// streamWindow bounds the renewals of one stream that are unanswered; a client
	// that sends more is read no further.
	streamWindow = 64
	// During a large delete, one lease can hold up a shared request. So after renewAloneAfter, up to
	// renewAloneMax of a user's streams also send a request of their own.
	renewAloneAfter = time.Second
	renewAloneMax   = 64
	// endingPause is the interval of asking for a lease that is being ended.
	endingPause = 10 * time.Millisecond
)

// renewers are those of the users whose streams are open, by their tokens. Nobody's is "".
type renewers struct {
	send   func(token string, ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error)
	timing timing.Scale
	cutOff func() bool

	mu  sync.Mutex
	all map[string]*renewer
}

// open gives a stream the renewer of its user, until it calls done.
func (r *renewers) open(token string) (one *renewer, done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one = r.all[token]
	if one == nil {
		if r.all == nil {
			r.all = map[string]*renewer{}
		}
		one = &renewer{send: func(ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error) { return r.send(token, ids) }}
		one.alone = make(chan struct{}, renewAloneMax)
		one.timing, one.cutOff = r.timing, r.cutOff
		r.all[token] = one
	}
	one.streams++
	return one, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if one.streams--; one.streams == 0 {
			delete(r.all, token)
		}
	}
}

// renewer gathers the renewals of a user's streams into shared requests. One is under
// way at a time: what comes meanwhile shares the next.
type renewer struct {
	streams int // guarded by renewers.mu
	// send renews leases.
	send func(ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error)
	// alone has an element for each unshared request.
	alone  chan struct{}
	timing timing.Scale
	// cutOff is asked while a renewal is late, unless it is nil. True ends the stream.
	cutOff func() bool

	mu      sync.Mutex
	waiting []*renewal // the last one may still take leases
	sending bool
}

// renewal is one request. What follows done is set before that is closed.
type renewal struct {
	ids    []int64
	done   chan struct{}
	states []*kvpb.LeaseState
	header *pb.ResponseHeader
	err    error
}

// ticket is a lease's place in a renewal.
type ticket struct {
	of     *renewal
	place  int
	id     int64
	joined time.Time
}

// join adds a lease to the next request.
func (r *renewer) join(id int64) (ticket, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := len(r.waiting)
	if n == 0 || len(r.waiting[n-1].ids) == api.MaxKeepAliveIDs {
		if n == renewalsWaitingMax {
			return ticket{}, api.Errorf(api.KindOverloaded, "too many pending keep-alives: try again later")
		}
		r.waiting = append(r.waiting, &renewal{done: make(chan struct{})})
		n++
	}
	next := r.waiting[n-1]
	next.ids = append(next.ids, id)
	if !r.sending {
		r.sending = true
		go r.run()
	}
	return ticket{next, len(next.ids) - 1, id, time.Now()}, nil
}

// run sends until nothing waits.
func (r *renewer) run() {
	for next := r.take(); next != nil; next = r.take() {
		r.complete(next)
	}
}

func (r *renewer) complete(one *renewal) {
	one.states, one.header, one.err = r.send(one.ids)
	close(one.done)
}

// await returns the ticket of the first request that is answered for a lease.
func (r *renewer) await(ctx context.Context, t ticket) (ticket, error) {
	timeout, late := time.After(r.timing.Request()), time.After(renewAloneAfter-time.Since(t.joined))
	var slots chan struct{}
	var own renewal
	check := time.NewTicker(r.timing.PartitionTick())
	defer check.Stop()
	for {
		select {
		case <-t.of.done:
			return t, t.of.err
		case <-late:
			slots = r.alone
		case slots <- struct{}{}:
			slots, own = nil, renewal{ids: []int64{t.id}, done: make(chan struct{})}
			go func() {
				r.complete(&own)
				<-r.alone
			}()
		case <-own.done:
			return ticket{of: &own}, own.err
		case <-check.C:
			if r.cutOff != nil && r.cutOff() {
				return t, rpctypes.ErrGRPCTimeout
			}
		case <-timeout:
			return t, rpctypes.ErrGRPCTimeout
		case <-ctx.Done():
			return t, ctx.Err()
		}
	}
}

func (r *renewer) take() *renewal {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sending = len(r.waiting) > 0; !r.sending {
		return nil
	}
	next := r.waiting[0]
	r.waiting = r.waiting[1:]
	return next
}

// renew is a renewer's request. It is of no stream, so that no client's end or
// deadline ends it. If the user may not renew all of the leases, it finds out which.
func (s *leaseServer) renew(token string, ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error) {
	resp := new(kvpb.LeaseKeepAliveResponse)
	header, err := s.store.Call(client.Acting(context.Background(), token), api.SubjectLeaseKeepAlive, &kvpb.LeaseKeepAliveRequest{Ids: ids}, resp)
	if n := len(ids); err == rpctypes.ErrGRPCPermissionDenied {
		if n == 1 {
			return []*kvpb.LeaseState{{Id: ids[0], Error: string(api.KindPermissionDenied)}}, nil, nil
		}
		some, first, err := s.renew(token, ids[:n/2])
		if err != nil {
			return nil, nil, err
		}
		others, header, err := s.renew(token, ids[n/2:])
		return append(some, others...), cmp.Or(header, first), err
	}
	if err == nil && len(resp.Leases) != len(ids) {
		err = api.Errorf(api.KindInternal, "sent %d lease renewals, but got %d results", len(ids), len(resp.Leases))
	}
	if err == nil { // during a large delete, the leader answers from the state before it
		seen, _ := s.store.Seen()
		header.Revision = max(header.Revision, seen)
	}
	return resp.Leases, header, err
}

// LeaseKeepAlive answers renewals in the order in which they come.
func (s *leaseServer) LeaseKeepAlive(stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]) error {
	ctx := stream.Context()
	renewer, done := s.renewers.open(client.TokenOf(ctx))
	defer done()
	tickets := make(chan ticket, streamWindow)
	end := error(nil) // set before tickets is closed
	go func() {
		defer close(tickets)
		for {
			var t ticket
			var req *pb.LeaseKeepAliveRequest
			if req, end = stream.Recv(); end == nil {
				t, end = renewer.join(req.ID)
			}
			if end != nil {
				return
			}
			select {
			case tickets <- t:
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		var t ticket
		var more bool
		select {
		case t, more = <-tickets:
		case <-ctx.Done(): // while Recv goes on waiting
			return convert.Error(ctx, ctx.Err())
		}
		if !more {
			break
		}
		resp, err := renewer.renewed(ctx, t)
		if err == nil {
			err = stream.Send(resp)
		}
		if err != nil {
			return convert.Error(ctx, err)
		}
	}
	if end == io.EOF {
		return nil
	}
	return convert.Error(ctx, end)
}

// renewed waits for a renewal. A lease that does not exist has no time to live,
// and is no error. For one that is being ended it asks until that is done, as
// etcd waits.
func (r *renewer) renewed(ctx context.Context, t ticket) (*pb.LeaseKeepAliveResponse, error) {
	for {
		var err error
		if t, err = r.await(ctx, t); err != nil {
			return nil, err
		}
		lease := t.of.states[t.place]
		resp := &pb.LeaseKeepAliveResponse{Header: t.of.header, ID: lease.Id}
		switch kind := api.Kind(lease.Error); kind {
		case "":
			resp.TTL = wholeSeconds(lease.TtlMillis)
			return resp, nil
		case api.KindLeaseNotFound:
			return resp, nil
		case api.KindUnavailable:
			wait.Sleep(ctx, endingPause)
			if t, err = r.join(lease.Id); err != nil {
				return nil, err
			}
		default:
			return nil, api.Errorf(kind, "lease %016x was not renewed", uint64(lease.Id))
		}
	}
}
