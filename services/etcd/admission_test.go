package etcd

import (
	"context"
	"io"
	"net"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Only the gateway itself can name another connection than the one that a call arrives on.
func TestConnectionOfACall(t *testing.T) {
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(metadataSender, "named"))
	for want, addr := range map[string]net.Addr{"10.0.0.1:7": &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7}, "named": bufconn.Listen(1).Addr()} {
		if got := newCall(peer.NewContext(ctx, &peer.Peer{Addr: addr})).Header()[0]; got != want {
			t.Errorf("the connection is %q, want %q", got, want)
		}
	}
}

// A user whose puts fill its share is refused on any connection, but can release a lock.
func TestCallsAreShared(t *testing.T) {
	a := newAdmission(4 * bytesShare)
	a.keys.Add(fair.Named("7"), bytesShare)
	for _, c := range []struct {
		token   string
		request any
		want    error
	}{
		{"7.1.1.signature", &pb.PutRequest{}, rpctypes.ErrGRPCRequestTooManyRequests},
		{"7.1.1.signature", &pb.DeleteRangeRequest{Key: []byte("lock/1")}, nil},
		{"8.1.1.signature", &pb.PutRequest{}, nil},
	} {
		call := fair.NewCall(t.Context(), "connection")
		_, err := a.serve(client.Acting(call, c.token), call, c.request, func(context.Context, any) (any, error) { return nil, nil })
		if err != c.want {
			t.Errorf("%T of %s: %v", c.request, c.token, err)
		}
	}
	if a.keys.Used() != bytesShare || a.other.Used() != 0 {
		t.Errorf("%d and %d bytes are in use", a.keys.Used(), a.other.Used())
	}
}

// An import waits for its window instead of being refused, and other senders pass it.
func TestCallsWaitForTheirWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, put := newAdmission(1<<30), &pb.PutRequest{Value: make([]byte, 100_000)}
		var running atomic.Int64
		var calls sync.WaitGroup
		answer := make(chan struct{})
		serve := func(token string, handler grpc.UnaryHandler) {
			call := fair.NewCall(t.Context(), "connection")
			if _, err := a.serve(client.Acting(call, token), call, put, handler); err != nil {
				t.Error(err)
			}
		}
		for range 900 {
			calls.Go(func() {
				serve("7.1", func(context.Context, any) (any, error) { running.Add(1); <-answer; return put, nil })
			})
		}
		synctest.Wait()
		if bytes := running.Load() * 100_000; bytes < windowBytes/2 || bytes > windowBytes+fair.Busy*callBytes {
			t.Errorf("%d bytes are passed on", bytes)
		}
		serve("8.1", func(context.Context, any) (any, error) { return put, nil })
		close(answer)
		calls.Wait()
		if running.Load() != 900 {
			t.Errorf("%d puts were served", running.Load())
		}
	})
}

func TestLongTxnIsNotDecoded(t *testing.T) {
	body, err := proto.Marshal(&pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{{}}, api.MaxListElements+1)})
	must.OK(t, err)
	for _, m := range convert.WithTxnLimit(&pb.KV_ServiceDesc).Methods {
		if m.MethodName == "Txn" { // without a server, it must not get as far as calling one
			_, err = m.Handler(nil, t.Context(), func(v any) error { return convert.NewCodec().Unmarshal(mem.BufferSlice{mem.SliceBuffer(body)}, v) }, nil)
		}
	}
	if err != rpctypes.ErrGRPCTooManyOps {
		t.Errorf("protobuf: %v", err)
	}
	text := strings.NewReader(`{"success":[` + strings.Repeat("{},", 2*api.MaxRequestElements))
	if _, err := io.Copy(io.Discard, convert.LimitJSON(io.NopCloser(text))); err != rpctypes.ErrTooManyOps || text.Len() == 0 {
		t.Errorf("JSON: %v, with %d bytes left", err, text.Len())
	}
}

// Release 0.6.0 serves the first burst in a container of 128 MiB. The last two would exhaust it.
func TestWaitingWritesInASmallContainer(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(96 << 20))
	for _, c := range []struct {
		senders, writes, size int
		fits                  bool
	}{{1, 2200, 17_000, true}, {1, 1200, 30_000, true}, {1, 570, 1 << 20, true}, {1, 700, 200_000, false}, {8, 2800, 17_000, false}} {
		l, fits := newUploads(128<<20, &upstream.Store{Node: "a"}, nil), true
		for i := range c.writes {
			_, fits = l.Waiting.Take(fair.Named(strconv.Itoa(i%c.senders)), int64(min(c.size, l.WaitingBytesMax)))
		}
		if fits != c.fits {
			t.Errorf("%d writes of %d bytes: the last one can wait: %t, want %t", c.writes, c.size, fits, c.fits)
		}
	}
}

func TestSharesByContainer(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		container int64 // MiB
		inNode    bool
		want      shares // MiB, and KiB per write
	}{
		{128, true, shares{64, 35, 2, 64}},
		{128, false, shares{64, 64, 21, 64}},
		{256, true, shares{64, 64, 12, 64}},
		{512, true, shares{128, 128, 42, 256}},
		{4096, false, shares{1024, 1024, 341, 256}},
	} {
		debug.SetMemoryLimit(c.container << 20 / 4 * 3)
		s := sharesOf(c.container<<20, c.inNode)
		if got := (shares{s.keys >> 20, s.waiting >> 20, s.reserve >> 20, s.perWrite >> 10}); got != c.want {
			t.Errorf("%d MiB, in a node %t: %+v, want %+v", c.container, c.inNode, got, c.want)
		}
	}
}
