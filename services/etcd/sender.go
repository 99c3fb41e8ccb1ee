package etcd

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
)

// metadataSender is the gRPC metadata key that carries the name of the client's connection when the gateway calls itself. The key
// is random, so that clients cannot set it.
var metadataSender = "kvorum-sender-" + strings.ToLower(rand.Text())

// loopNetwork is the network of the gateway's connection to itself.
const loopNetwork = "bufconn"

// newCall returns the context of a call, which names the client's connection by its address.
func newCall(ctx context.Context) *fair.Call {
	name := ""
	if p, ok := peer.FromContext(ctx); ok && p.Addr.Network() != loopNetwork {
		name = p.Addr.String()
	} else if v := metadata.ValueFromIncomingContext(ctx, metadataSender); len(v) > 0 {
		name = v[0]
	}
	return fair.NewCall(ctx, name)
}

// identify attributes a call to the user of its session token, if it has a token.
func identify(ctx context.Context, call *fair.Call) {
	if user := userOf(client.TokenOf(ctx)); user != "" {
		call.Sender = fair.Named(user)
	}
}

// uploader returns the sender of a call whose request has not been received yet. The call's token is not verified at this point,
// so a client can pose as another user and use that user's share of the waiting writes. The result must be used only for
// scheduling, never for authorization.
func uploader(ctx context.Context) fair.Sender {
	return fair.Named(cmp.Or(userOf(etcdauth.TokenFrom(ctx)), newCall(ctx).Sender.Name))
}

// userOf returns a string that identifies the user of a token, or "" if there is no token. Tokens that the nodes issue start with
// the user's id. For a JWT, the result is the whole token.
func userOf(token string) string {
	if token == etcdauth.NoToken {
		return ""
	}
	if !strings.HasPrefix(token, "ey") {
		token, _, _ = strings.Cut(token, ".")
	}
	return token
}

// jsonSender names the connection of a request to the JSON API.
func jsonSender(_ context.Context, r *http.Request) metadata.MD {
	return metadata.Pairs(metadataSender, r.RemoteAddr)
}
