package etcdlimits

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
)

const window, valueBytes = 64 << 10, 250_000

// store holds large puts until release is closed. Its revision is the size of the value.
type store struct {
	pb.UnimplementedKVServer
	large, failed atomic.Int64
	nearDeadline  atomic.Int64
	refusing      atomic.Bool
	limit         *Uploads
	release       chan struct{}
	conn          *grpc.ClientConn
}

func (s *store) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if len(r.Value) > fair.LargeBytes {
		s.large.Add(1)
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= time.Second {
			s.nearDeadline.Add(1)
		}
		<-s.release
		if s.refusing.Load() {
			return nil, status.Error(codes.Unavailable, "request timed out")
		}
	}
	return &pb.PutResponse{Header: &pb.ResponseHeader{Revision: int64(len(r.Value))}}, nil
}

// start serves a sender who has room for three large puts in progress, and for twenty that wait.
func start(t *testing.T) *store {
	loop := must.In(t).Get(mux.NewLoop(1<<30, 1<<30))
	s := &store{release: make(chan struct{}), conn: loop.Conn}
	limit := &Uploads{
		Turns: fair.NewUploads(1 << 20), Waiting: fair.NewPool(20 * window),
		Sender: func(context.Context) fair.Sender { return fair.Named("a") }, Failed: func(string, error) { s.failed.Add(1) },
		Codec: encoding.GetCodecV2("proto"), WaitingBytesMax: window, MessageBytesMax: valueBytes + 100,
	}
	s.limit = limit
	server := grpc.NewServer(grpc.StaticStreamWindowSize(window))
	server.RegisterService(limit.Apply(&pb.KV_ServiceDesc), s)
	go server.Serve(loop.Listener)
	t.Cleanup(server.Stop)
	t.Cleanup(loop.Close)
	return s
}

func (s *store) put(ctx context.Context, t *testing.T, size int, want codes.Code, opts ...grpc.CallOption) {
	resp, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Value: make([]byte, size)}, opts...)
	if status.Code(err) != want || err == nil && resp.Header.Revision != int64(size) {
		t.Errorf("a put of %d bytes: %v, %v; want %v", size, resp, err, want)
	}
}

func TestLargePutsWaitWhileSmallOnesOfTheirConnectionPass(t *testing.T) {
	for _, compressor := range []string{encoding.Identity, gzip.Name} {
		synctest.Test(t, func(t *testing.T) {
			s, opt := start(t), grpc.UseCompressor(compressor)
			for range 10 {
				go s.put(t.Context(), t, valueBytes, codes.OK, opt)
			}
			synctest.Wait()
			if n := s.large.Load(); n != 3 {
				t.Errorf("%s: %d large puts are in progress, want 3", compressor, n)
			}
			s.put(t.Context(), t, 0, codes.OK, opt)
			s.put(t.Context(), t, 100, codes.OK, opt)
			close(s.release)
			s.put(t.Context(), t, 2*valueBytes, codes.ResourceExhausted, opt)
			synctest.Wait()
		})
	}
}

func TestWaitingPutsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		ctx, cancel := context.WithCancel(t.Context())
		for range 3 + 20 {
			go s.put(ctx, t, valueBytes, codes.Canceled)
			synctest.Wait()
		}
		s.put(ctx, t, valueBytes, codes.ResourceExhausted)
		cancel()
		synctest.Wait()
		close(s.release)
		s.put(t.Context(), t, valueBytes, codes.OK)
		if n := s.failed.Load(); n != 21 {
			t.Errorf("%d failures were reported, want 21", n)
		}
	})
}

// Three calls time out in their turns. The next ones in the queue have even less time left.
func TestPutsNearTheirDeadlineLetOthersPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		within := func(d time.Duration) context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			t.Cleanup(cancel)
			return ctx
		}
		queue := func(ctx context.Context, calls int, want codes.Code) {
			for range calls {
				go s.put(ctx, t, valueBytes, want)
			}
			synctest.Wait()
		}
		first, late := within(4*time.Second), within(5*time.Second)
		queue(first, 3, codes.DeadlineExceeded)
		queue(late, 6, codes.DeadlineExceeded)
		queue(within(time.Minute), 3, codes.OK)
		<-first.Done()
		synctest.Wait()
		for range 3 {
			s.release <- struct{}{}
		}
		synctest.Wait()
		if n := s.nearDeadline.Load(); n != 0 {
			t.Errorf("%d puts began with a second left while others waited", n)
		}
		<-late.Done()
		synctest.Wait()
		close(s.release)
		synctest.Wait()
	})
}

func TestPutNearItsDeadlineIsServedIfNoneWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Uploads{Turns: fair.NewUploads(1 << 20), Waiting: fair.NewPool(window), Sender: fair.SenderOf}
		l.cutoff.observe(time.Minute, false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must.In(t).Get(l.begin(ctx, valueBytes, window)).End()
		if l.cutoff.observe(time.Millisecond, true); l.cutoff.missed(ctx) {
			t.Error("a quick answer has not lowered the cutoff")
		}
	})
}

// A node refuses a write shortly before its deadline, which shows nothing of how long writes take.
func TestQuickFailureKeepsTheCutoff(t *testing.T) {
	s := start(t)
	s.limit.cutoff.observe(time.Hour, false)
	s.refusing.Store(true)
	close(s.release)
	s.put(t.Context(), t, valueBytes, codes.Unavailable)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if !s.limit.cutoff.missed(ctx) {
		t.Error("the failure has lowered the cutoff")
	}
}

func TestPutNeedsExactlyOneRequest(t *testing.T) {
	s := start(t)
	for _, requests := range []int{0, 2} {
		call := must.In(t).Get(s.conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName))
		for range requests {
			must.OK(t, call.SendMsg(&pb.PutRequest{}))
		}
		must.OK(t, call.CloseSend())
		if err := call.RecvMsg(&pb.PutResponse{}); status.Code(err) != codes.Internal {
			t.Errorf("%d requests: %v", requests, err)
		}
	}
}

func TestLargeJSONPutsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int64
		release := make(chan struct{})
		h := LimitJSONUploads(fair.NewUploads(1<<20), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			begun.Add(1)
			<-release
		}))
		for range 10 {
			go h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v3/kv/put", strings.NewReader(strings.Repeat(" ", valueBytes))))
		}
		synctest.Wait()
		first := begun.Load()
		close(release)
		if synctest.Wait(); first != 3 || begun.Load() != 10 {
			t.Errorf("%d puts began at once and %d in all, want 3 and 10", first, begun.Load())
		}
	})
}

func TestUnreadJSONResponseHoldsNoTurn(t *testing.T) {
	turns := fair.NewUploads(2 * valueBytes)
	turns.TryBegin(fair.Named("unanswered"), valueBytes).Arrived(valueBytes)
	LimitJSONUploads(turns, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		must.In(t).Get(io.Copy(io.Discard, r.Body))
		must.In(t).Get(w.Write([]byte("{")))
		if turns.TryBegin(fair.Named("other"), valueBytes) == nil {
			t.Error("the request keeps its turn while its response is written")
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v3/kv/txn", strings.NewReader(strings.Repeat(" ", valueBytes))))
}
