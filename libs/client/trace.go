package client

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// traced is the key of the trace in a context.
type traced struct{}

// Traced returns a context whose requests carry a W3C trace context, given as the value of a traceparent header. Nodes log it
// with requests that are slow or fail.
func Traced(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, traced{}, traceparent)
}

// TraceOf returns the trace context that Traced has stored in ctx or in one of its parents, or "".
func TraceOf(ctx context.Context) string {
	trace, _ := ctx.Value(traced{}).(string)
	return trace
}

// trace adds the trace of a context to the headers of a request.
func trace(ctx context.Context, header nats.Header) {
	if t := TraceOf(ctx); t != "" {
		header[api.HeaderTrace] = []string{api.HeaderText(t)}
	}
}
