package etcd

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/svc/protected"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/etcd/internal/authn"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/store"
)

// healthMethods begins the names of gRPC's health checks, which stay open.
const healthMethods = "/grpc.health.v1.Health/"

var errProtected = status.Error(codes.FailedPrecondition, "kvorum: "+usage.ProtectedMode+
	"authentication is disabled, so this port admits only loopback clients: "+
	"run `kvorum auth enable --secret-file FILE`, or start the program that serves this port with --allow-anonymous")

// metadataStranger is the gRPC metadata key that marks a stranger's request to the JSON API when the gateway calls itself.
var metadataStranger = "kvorum-stranger-" + strings.ToLower(rand.Text())

// protection implements protected mode. It applies to strangers: callers on other machines without a verified client
// certificate. The nodes cannot do that, because they see only the gateway's connection.
type protection struct {
	store       *store.Store
	on          bool
	authEnabled atomic.Bool // as of the last authInterval
}

// markStranger is the metadata of a request to the JSON API, whose peer and certificate the gRPC server does not see.
func markStranger(_ context.Context, r *http.Request) metadata.MD {
	if protected.Loopback(r.RemoteAddr) || r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		return nil
	}
	return metadata.Pairs(metadataStranger, "true")
}

// appliesTo reports whether protected mode is on, and a call is a stranger's.
func (p *protection) appliesTo(ctx context.Context) bool {
	if !p.on {
		return false
	}
	from, ok := peer.FromContext(ctx)
	if !ok {
		return true
	}
	if from.Addr.Network() == loopNetwork {
		return len(metadata.ValueFromIncomingContext(ctx, metadataStranger)) > 0
	}
	secure, _ := from.AuthInfo.(credentials.TLSInfo)
	return len(secure.State.VerifiedChains) == 0 && !protected.Loopback(from.Addr.String())
}

// admit refuses a stranger's call while authentication is disabled. ctx has the caller's identity.
//
// Only a caller that has logged in may rely on authEnabled. For any other, admit asks the nodes, which would permit everything from
// the moment when authentication is disabled.
func (p *protection) admit(ctx context.Context, method string) error {
	if !p.appliesTo(ctx) || strings.HasPrefix(method, healthMethods) || p.authEnabled.Load() && authn.HasSession(ctx) {
		return nil
	}
	auth, err := p.store.Client.AuthStatus(p.store.Bounded(client.Acting(ctx, "")))
	if err == nil && !auth.GetEnabled() {
		return errProtected
	}
	return convert.Error(ctx, p.store.Refused(err))
}
