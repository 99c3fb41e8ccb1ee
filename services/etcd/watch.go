package etcd

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/hub"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdlimits"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// watchServer is the Watch service.
type watchServer struct {
	store      *upstream.Store
	hub        *hub.Hub
	clients    *etcdlimits.Registry
	interval   time.Duration // see Config.ProgressInterval
	protection *protection
	pb.UnimplementedWatchServer
}

// watchStream is one call of Watch.
type watchStream struct {
	*hub.Stream
	hub        *hub.Hub
	store      *upstream.Store
	rpc        grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]
	counted    *etcdlimits.WatchStream
	protection *protection

	authorized bool // the nodes have accepted the stream's token before; hear owns it
}

// Watch serves a stream: one goroutine hears the client, this one tells it. A
// client that sends nothing any more is still told.
func (s *watchServer) Watch(rpc grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	ctx, cancel := context.WithCancelCause(rpc.Context())
	defer cancel(nil)
	// Clients that were started together should not all be told at once.
	w := &watchStream{Stream: s.hub.Stream(s.interval + rand.N(s.interval/10)), hub: s.hub, store: s.store, rpc: rpc, protection: s.protection}
	w.May, w.counted = w.mayStill, s.clients.Watching(connectionOf(ctx), client.TokenOf(ctx), w.Stream)
	w.Fragments = true
	defer w.counted.Close()
	defer w.Close()
	go func() {
		if err := w.hear(ctx); err != io.EOF {
			cancel(err)
		}
	}()
	if err := w.tell(ctx); ctx.Err() == nil {
		return err
	}
	cause := context.Cause(ctx)
	if errors.Is(cause, context.Canceled) {
		return rpctypes.ErrGRPCWatchCanceled
	}
	return status.Convert(convert.Error(rpc.Context(), cause)).Err()
}

// hear does what the client asks for.
func (w *watchStream) hear(ctx context.Context) error {
	for {
		if err := w.Ready(ctx); err != nil {
			return err
		}
		req, err := w.rpc.Recv()
		if err != nil {
			return err
		}
		switch r := req.RequestUnion.(type) {
		case *pb.WatchRequest_CreateRequest:
			if r.CreateRequest != nil {
				err = w.create(ctx, r.CreateRequest)
			}
		case *pb.WatchRequest_CancelRequest:
			w.Cancel(r.CancelRequest.GetWatchId())
		case *pb.WatchRequest_ProgressRequest:
			w.Progress()
		}
		if err != nil {
			return err
		}
	}
}

func (w *watchStream) create(ctx context.Context, r *pb.WatchCreateRequest) error {
	if r.StartRevision < 0 {
		w.Refuse(rpctypes.ErrCompacted.Error())
		return nil
	}
	if err := w.protection.admit(ctx, pb.Watch_Watch_FullMethodName); err != nil {
		return err
	}
	spec := hub.Spec{Key: string(r.Key), End: string(r.RangeEnd), From: r.StartRevision, PrevKV: r.PrevKv, Notify: r.ProgressNotify, Fragment: r.Fragment}
	if spec.Key == "" {
		spec.Key = "\x00"
	}
	for _, f := range r.Filters {
		spec.NoPut = spec.NoPut || f == pb.WatchCreateRequest_NOPUT
		spec.NoDelete = spec.NoDelete || f == pb.WatchCreateRequest_NODELETE
	}
	w.store.VerifyAfterReconnect(ctx)
	spec.Generation = w.hub.Generation()
	// While users do not count, only who has logged in costs a question.
	if users := w.hub.Users(); users != 0 || client.TokenOf(ctx) != "" || w.store.Guarded.Load() {
		refusal, err := w.may(ctx, spec.Key, spec.End)
		if w.authorized && needsLogin(refusal) {
			return errLoginEnded
		}
		if refusal != "" {
			w.Refuse(refusal)
			return nil
		}
		if err == nil {
			spec.Users, w.authorized = users, true
		}
	}
	var err error
	if refusal := w.counted.Create(ctx, func() { err = w.Watch(ctx, r.WatchId, spec) }); refusal != "" {
		w.Refuse(refusal)
	}
	return err
}

// may tells, in etcd's words, why the caller may not read a range, if he may not.
func (w *watchStream) may(ctx context.Context, key, end string) (refusal string, err error) {
	ask := &kvpb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end), CountOnly: true, KeysOnly: true} // with both, it waits for no bucket's deletion
	if _, err = w.store.Call(ctx, api.SubjectRange, ask, new(kvpb.RangeResponse)); upstream.IsRefused(err) {
		return err.Error(), nil
	}
	if err == nil && client.TokenOf(ctx) == "" {
		w.store.Guarded.Store(false)
	}
	return "", err
}

// errLoginEnded ends a stream whose user the nodes do not know any more, or not yet, as when
// his token has expired, or users count since. His client logs in anew, and goes on with its
// watches where they stood; only of the stream's end does it do so.
var errLoginEnded = status.Error(codes.Unavailable, "kvorum: this stream's authentication is no longer valid: log in again")

// needsLogin reports whether a new token could overcome a refusal.
func needsLogin(refusal string) bool {
	return refusal == convert.ErrNoToken.Error() || refusal == rpctypes.ErrGRPCInvalidAuthToken.Error()
}

// tell sends the client what there is.
func (w *watchStream) tell(ctx context.Context) error {
	for {
		m, err := w.Next(ctx)
		if err != nil {
			return err
		}
		if m.Kind == hub.Canceled && needsLogin(m.Refused) {
			return errLoginEnded
		}
		w.store.ObserveHub(m)
		header := w.store.HeaderAt(0)
		header.Revision = m.Revision
		r := &pb.WatchResponse{Header: header, WatchId: m.Watch, CancelReason: m.Refused, CompactRevision: m.Compacted,
			Created: m.Kind == hub.Created, Canceled: m.Kind == hub.Canceled || m.Refused != ""}
		if m.Kind == hub.Events {
			err = w.events(ctx, r, m)
		} else {
			err = w.rpc.Send(r)
		}
		if err != nil {
			return err
		}
	}
}

// events sends a batch, in fragments if it is large and the client takes them.
func (w *watchStream) events(ctx context.Context, r *pb.WatchResponse, m hub.Message) error {
	fragmentBytes := 0
	if m.Fragment {
		fragmentBytes = w.store.ReceiveBytes()
	}
	var unsent error
	err := m.Batch.Send(ctx, fragmentBytes, func(wire [][]byte, fragment bool) error {
		r.Fragment = fragment
		var head []byte
		head, unsent = proto.Marshal(r)
		if unsent != nil {
			return unsent
		}
		parts := append(convert.Encoded{head}, wire...)
		var response any = &parts
		if m.Batch.Counted() && !fragment {
			last := len(parts) - 1
			response = &convert.Tracked{Head: parts[:last], Data: parts[last], Sent: m.Batch.Sent}
		}
		unsent = w.rpc.SendMsg(response)
		return unsent
	})
	if err != nil && unsent == nil { // the client drops the fragments, and resumes before their revision
		return status.Errorf(codes.Unavailable, "kvorum: cannot read the rest of revision %d: %v", m.Revision, err)
	}
	return err
}
