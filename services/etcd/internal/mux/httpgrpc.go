package mux

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

// The files httpgrpc*.go serve gRPC through net/http, for HTTP/2 connections that also carry other
// requests, as those of a proxy do. It adds what grpc.Server.ServeHTTP lacks: flow control of
// incoming messages, and byte counts.

// GRPCOverHTTP is a gRPC server without a listener of its own. Stop it after the http.Server: even
// GracefulStop aborts the calls that came through ServeHTTP.
type GRPCOverHTTP struct {
	*grpc.Server
	window int64
}

// frameHeaderBytes is the size of the prefix of each gRPC message.
const frameHeaderBytes = 5

// NewGRPCOverHTTP returns a server that accepts messages of up to messageBytesMax, and buffers about that
// much for each call. It adds the size of all messages to received and sent.
func NewGRPCOverHTTP(messageBytesMax int, received, sent *atomic.Int64, opts ...grpc.ServerOption) *GRPCOverHTTP {
	opts = append(opts, grpc.MaxRecvMsgSize(messageBytesMax), grpc.NumStreamWorkers(0), grpc.StatsHandler(byteMeter{received, sent}))
	return &GRPCOverHTTP{grpc.NewServer(opts...), int64(messageBytesMax) + frameHeaderBytes}
}

// Handler serves gRPC calls, and passes all other requests to next.
func (s *GRPCOverHTTP) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			next.ServeHTTP(w, r)
			return
		}
		b := newRequestBody(r.Body, s.window)
		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, b))
		r.Body = b
		s.ServeHTTP(w, r)
	})
}

type bodyKey struct{}

// byteMeter is the stats.Handler that counts messages and reports them to the body of their call.
type byteMeter struct{ received, sent *atomic.Int64 }

func (m byteMeter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	switch event := event.(type) {
	case *stats.InPayload:
		m.received.Add(int64(event.WireLength))
		ctx.Value(bodyKey{}).(*requestBody).consume(event.WireLength)
	case *stats.OutPayload:
		m.sent.Add(int64(event.WireLength))
	}
}

func (byteMeter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (byteMeter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (byteMeter) HandleConn(context.Context, stats.ConnStats)                       {}
