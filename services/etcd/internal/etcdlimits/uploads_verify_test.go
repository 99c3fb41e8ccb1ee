package etcdlimits

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestGRPCVersion fails after an upgrade of grpc-go. Compare call.receive with how its server reads a unary request.
func TestGRPCVersion(t *testing.T) {
	if grpc.Version != testedVersion {
		t.Fatalf("the build uses grpc-go %s, but its stream was reviewed for %s", grpc.Version, testedVersion)
	}
}

func TestProbe(t *testing.T) {
	must.OK(t, probeUploads((*Uploads).apply))
	// Each change precedes the limit, as one in grpc-go would.
	for name, change := range map[string]func(ctx context.Context) context.Context{
		"other methods": func(ctx context.Context) context.Context {
			return grpc.NewContextWithServerTransportStream(ctx, struct{ grpc.ServerTransportStream }{grpc.ServerTransportStreamFromContext(ctx)})
		},
		"the header is read before the handler": func(ctx context.Context) context.Context {
			_ = grpc.ServerTransportStreamFromContext(ctx).(uploadStream).ReadMessageHeader(make([]byte, 5))
			return ctx
		},
	} {
		err := probeUploads(func(l *Uploads, desc *grpc.ServiceDesc) *grpc.ServiceDesc {
			desc = l.apply(desc)
			for i, m := range desc.Methods {
				desc.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor) (any, error) {
					return m.Handler(srv, change(ctx), decode, next)
				}
			}
			return desc
		})
		if err == nil {
			t.Errorf("%s: not noticed", name)
		}
	}
}
