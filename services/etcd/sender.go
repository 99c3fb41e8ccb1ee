package etcd

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/kvorum/kvorum/internal/fair"
)

// metadataSender carries the name of the client's connection when the gateway calls itself. Its
// name is random, so that clients cannot set it.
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

// jsonSender names the connection of a request to the JSON API.
func jsonSender(_ context.Context, r *http.Request) metadata.MD {
	return metadata.Pairs(metadataSender, r.RemoteAddr)
}
