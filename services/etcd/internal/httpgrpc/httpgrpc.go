// Package httpgrpc serves gRPC through net/http, for HTTP/2 connections that also carry other
// requests, as those of a proxy do. It adds what grpc.Server.ServeHTTP lacks: flow control of
// incoming messages, and byte counts.
package httpgrpc

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

// Server is a gRPC server without a listener of its own. Stop it after the http.Server: even
// GracefulStop aborts the calls that came through ServeHTTP.
type Server struct {
	*grpc.Server
	window int64
}

// frameHeaderBytes is the size of the prefix of each gRPC message.
const frameHeaderBytes = 5

// New returns a server that accepts messages of up to messageBytesMax, and buffers about that
// much for each call. It adds the size of all messages to received and sent.
func New(messageBytesMax int, received, sent *atomic.Int64, opts ...grpc.ServerOption) *Server {
	opts = append(opts, grpc.MaxRecvMsgSize(messageBytesMax), grpc.NumStreamWorkers(0), grpc.StatsHandler(meter{received, sent}))
	return &Server{grpc.NewServer(opts...), int64(messageBytesMax) + frameHeaderBytes}
}

// Handler serves gRPC calls, and passes all other requests to next.
func (s *Server) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			next.ServeHTTP(w, r)
			return
		}
		b := newBody(r.Body, s.window)
		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, b))
		r.Body = b
		s.ServeHTTP(w, r)
	})
}

type bodyKey struct{}

// meter is the stats.Handler that counts messages and reports them to the body of their call.
type meter struct{ received, sent *atomic.Int64 }

func (m meter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	switch event := event.(type) {
	case *stats.InPayload:
		m.received.Add(int64(event.WireLength))
		ctx.Value(bodyKey{}).(*body).consume(event.WireLength)
	case *stats.OutPayload:
		m.sent.Add(int64(event.WireLength))
	}
}

func (meter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (meter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (meter) HandleConn(context.Context, stats.ConnStats)                       {}
