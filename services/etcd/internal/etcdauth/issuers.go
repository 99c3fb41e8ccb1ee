package etcdauth

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// issuersEvery is how often the gateway asks whether the issuers have changed, while workload tokens are in use.
	issuersEvery = 2 * time.Second
	// checksPerChange is how many times the workload tokens in use are verified again after the list of issuers changes. The
	// second check is for the logins that were in progress during the first.
	checksPerChange = 2
)

// errWithdrawn is like errExpired, for a token that has become invalid before its expiry.
var errWithdrawn = status.Error(codes.Unavailable, "kvorum: the nodes no longer accept the token")

type workloadCall struct {
	token  string
	cancel context.CancelCauseFunc
}

// FollowIssuers verifies the workload tokens in use again whenever the nodes' list of issuers changes, until ctx ends. This is
// needed because the session token that a workload token was exchanged for does not name the issuer. The nodes would therefore
// accept the session token until it expires.
func (l *Logins) FollowIssuers(ctx context.Context, digest func(context.Context) (string, error)) {
	known, due := "", checksPerChange
	for range wait.Every(ctx, issuersEvery) {
		if !l.sessions.AnyExpiring(time.Now()) {
			due = checksPerChange // the issuers are not polled now, so assume that they change
			continue
		}
		current, err := digest(ctx)
		if err != nil {
			continue
		}
		if current != known {
			known, due = current, checksPerChange
		}
		if due > 0 && l.verifyAgain(ctx) {
			due--
		}
	}
}

// verifyAgain cancels the calls whose workload tokens the nodes now refuse. It reports whether the nodes have accepted or refused
// every token, so that no check needs a retry.
func (l *Logins) verifyAgain(ctx context.Context) (complete bool) {
	l.sessions.DropExpiring()
	complete = true
	results := map[string]api.Kind{}
	for key := range l.workloadCalls.Range {
		call := key.(*workloadCall)
		kind, asked := results[call.token]
		if !asked {
			_, err := l.session(ctx, call.token)
			kind = api.KindOf(err)
			results[call.token] = kind
		}
		if kind == api.KindUnauthenticated {
			call.cancel(errWithdrawn)
		} else if kind != "" {
			complete = false
		}
	}
	return complete
}
