package mux

import (
	"context"
	"net"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestNarrowWindowBoundsAnUnreadStreamAndStallsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var traffic Traffic
		l, read := bufconn.Listen(1<<20), make(chan struct{})
		port := NewSplit(l, Terminator{}, &traffic)
		server := grpc.NewServer(grpc.StaticStreamWindowSize(SmallestWindowBytes), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
			<-read
			for s.RecvMsg(&pb.PutRequest{}) == nil {
			}
			return s.SendMsg(&pb.PutResponse{})
		}))
		go func() { port.route(must.Get(l.Accept())) }()
		go server.Serve(port.GRPC)
		defer server.Stop()
		client := must.Get(grpc.NewClient("passthrough:///gateway", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })))
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), HelloTimeout)
		defer cancel()
		s := must.Get(client.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, "/any/method"))
		must.OK(t, s.SendMsg(&pb.PutRequest{Value: make([]byte, 1<<20)}))
		synctest.Wait()
		if n := traffic.Received.Load(); n > NarrowWindowBytes+1000 {
			t.Errorf("%d bytes were received", n)
		}
		close(read)
		for size := 0; size < 2*SmallestWindowBytes; size += 1021 {
			must.OK(t, s.SendMsg(&pb.PutRequest{Value: make([]byte, size)}))
		}
		must.OK(t, s.CloseSend())
		must.OK(t, s.RecvMsg(&pb.PutResponse{}))
	})
}
