package client

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
)

// actingTokenKey is the key of the token in a context.
type actingTokenKey struct{}

// Acting gives a context whose requests are made for the user with a token, as Token gives
// it; with an empty one, they are the client's own again. That is for gateways alone: the
// cluster looks at the token only if the client has logged in as one. Everybody else logs
// in as the user.
func Acting(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, actingTokenKey{}, token)
}

// TokenOf is the token of a context that Acting gave, or that was made of it.
func TokenOf(ctx context.Context) string {
	token, _ := ctx.Value(actingTokenKey{}).(string)
	return token
}

// act adds the token of a context to the headers of a request, and a gateway's client connection.
func act(ctx context.Context, header nats.Header) {
	if token := TokenOf(ctx); token != "" {
		header[api.HeaderToken] = []string{api.HeaderText(token)}
	}
	if call := fair.CallOf(ctx); call != nil {
		header[api.HeaderSender] = call.Header()
	}
}
