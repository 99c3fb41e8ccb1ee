package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// healthMethods begins the names of gRPC's health checks, which stay open.
const healthMethods = "/grpc.health.v1.Health/"

const protectedText = usage.ProtectedMode + "authentication is disabled, so this port admits only loopback clients: " +
	"run `kvorum auth enable --secret-file FILE`, or start the program that serves this port with --allow-anonymous"

var errProtected = status.Error(codes.FailedPrecondition, "kvorum: "+protectedText)

// metadataStranger is the gRPC metadata key that marks a stranger's request to the JSON API when the gateway calls itself.
var metadataStranger = "kvorum-stranger-" + strings.ToLower(rand.Text())

// protection implements protected mode. It applies to strangers: callers without a verified client certificate that are on other
// machines, or behind a proxy on this one. The nodes cannot do that, because they see only the gateway's connection.
type protection struct {
	store *upstream.Store
	log   *slog.Logger
	on    bool
	// authEnabled and authDisabled are as of the last authInterval. Neither is set while the gateway does not ask: see followAuth.
	authEnabled, authDisabled atomic.Bool
	strangerCalled            wait.Signal
	logged                    rate.Sometimes
}

func newProtection(cfg *Config, st *upstream.Store) *protection {
	return &protection{store: st, log: cfg.Logger, on: !cfg.AllowAnonymous, strangerCalled: wait.NewSignal(), logged: rate.Sometimes{Interval: time.Minute}}
}

// isStranger reports whether an HTTP request is a stranger's.
func isStranger(r *http.Request) bool {
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		return false
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return !ok || !svc.IsLocal(r.RemoteAddr, local.String()) || svc.IsForwarded(r.Header.Values)
}

// markStranger is the metadata of a request to the JSON API, whose peer and certificate the gRPC server does not see.
func markStranger(_ context.Context, r *http.Request) metadata.MD {
	if !isStranger(r) {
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
	header := func(name string) []string { return metadata.ValueFromIncomingContext(ctx, name) }
	if from.Addr.Network() == loopNetwork {
		return len(header(metadataStranger)) > 0
	}
	if secure, _ := from.AuthInfo.(credentials.TLSInfo); len(secure.State.VerifiedChains) > 0 {
		return false
	}
	return from.LocalAddr == nil || !svc.IsLocal(from.Addr.String(), from.LocalAddr.String()) || svc.IsForwarded(header)
}

// admit refuses a stranger's call while authentication is disabled. ctx has the caller's identity.
//
// Only a caller that has logged in may rely on authEnabled. For any other, admit asks the nodes, which would permit everything from
// the moment when authentication is disabled.
func (p *protection) admit(ctx context.Context, method string) error {
	if !p.appliesTo(ctx) || strings.HasPrefix(method, healthMethods) || p.authEnabled.Load() && etcdauth.HasSession(ctx) {
		return nil
	}
	return p.admitStranger(ctx, connectionOf(ctx))
}

// admitStranger fails unless the nodes say that authentication is enabled. It logs a refusal now and then.
func (p *protection) admitStranger(ctx context.Context, address string) error {
	p.strangerCalled.Notify()
	auth, err := p.store.Client.AuthStatus(p.store.Bounded(client.Acting(ctx, "")))
	if err != nil || auth.GetEnabled() {
		return convert.Error(ctx, p.store.Refused(err))
	}
	p.logged.Do(func() { p.log.Warn("refused a client: "+protectedText, "client", address) })
	return errProtected
}

// failHealth makes the health checks of load balancers fail if protected mode would refuse their caller. /livez is left alone,
// because a restart would not help.
func (p *protection) failHealth(next http.Handler) http.Handler {
	unhealthy := monitor.Health(func(context.Context, []string, bool) string { return protectedText })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.Path
		switch {
		case !p.on || (path != "/health" && path != "/readyz") || p.authEnabled.Load() || !isStranger(r),
			!errors.Is(p.admitStranger(r.Context(), r.RemoteAddr), errProtected):
			next.ServeHTTP(w, r)
		case path == "/health":
			unhealthy.ServeHTTP(w, r)
		default:
			http.Error(w, protectedText, http.StatusServiceUnavailable)
		}
	})
}

// report adds to the gateway's policy whether protected mode refuses clients now, or would without authentication.
func (p *protection) report(to *kvpb.Policy) {
	disabled := p.authDisabled.Load()
	policy.SetProtected(to, p.on && (disabled || p.authEnabled.Load()))
	if p.on && disabled {
		policy.AddProblem(to, "allow-anonymous", "protected mode refuses the clients on other machines",
			"Authentication is disabled. Run `kvorum auth enable`, or restart the gateway with `--client-cert-auth` or `--allow-anonymous`.")
	}
}
