package mux

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// pingCounter counts the PING frames that a client writes, whatever their payload.
type pingCounter struct {
	net.Conn
	pings *atomic.Int64
}

func (c pingCounter) Write(p []byte) (int, error) {
	c.pings.Add(int64(strings.Count(string(p), "\x00\x00\x08\x06\x00\x00\x00\x00\x00")))
	return c.Conn.Write(p)
}

// This also fails if grpc-go changes the payload of its pings.
func TestGoClientSendsFewPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener := bufconn.Listen(64 << 10)
		split := NewSplit(listener, NewTerminator(nil, false, slog.New(slog.DiscardHandler)), new(Traffic))
		server := grpc.NewServer(grpc.StaticStreamWindowSize(1 << 20))
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go func() { split.route(must.In(t).Get(listener.Accept())) }()
		go func() { _ = server.Serve(split.GRPC) }()
		defer server.Stop()

		var pings atomic.Int64
		client := must.In(t).Get(grpc.NewClient("passthrough:gateway", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				c, err := listener.DialContext(ctx)
				return pingCounter{c, &pings}, err
			})))
		defer client.Close()
		for range 100 {
			must.In(t).Get(grpc_health_v1.NewHealthClient(client).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}))
			synctest.Wait()
		}
		if got := pings.Load(); got != 2 {
			t.Errorf("100 calls caused %d pings, want one that is answered and one that waits", got)
		}
	})
}
