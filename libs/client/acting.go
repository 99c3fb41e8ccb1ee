package client

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// actingTokenKey is the key of the token in a context.
type actingTokenKey struct{}

// Acting returns a context whose requests are made on behalf of the user to whom the token belongs (see Client.Token). With an
// empty token, the requests are the client's own again. Acting is only for gateways: the cluster ignores the token unless the
// client has logged in as a gateway. Other programs log in as the user.
func Acting(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, actingTokenKey{}, token)
}

// TokenOf returns the token that Acting has stored in ctx or in one of its parents, or "".
func TokenOf(ctx context.Context) string {
	token, _ := ctx.Value(actingTokenKey{}).(string)
	return token
}

// act adds up to two headers to a request, from values in ctx. One has the token from Acting. The other identifies the client
// connection on whose behalf a gateway makes the request.
func act(ctx context.Context, header nats.Header) {
	if token := TokenOf(ctx); token != "" {
		header[api.HeaderToken] = []string{api.HeaderText(token)}
	}
	if call := fair.CallOf(ctx); call != nil {
		header[api.HeaderSender] = call.Header()
	}
}
