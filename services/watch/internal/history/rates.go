package history

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// rates enforces the users' limits of requests per second. The fan-out counts separately from the nodes, so a user who is
// throttled on the nodes keeps its watches. A user's limit is fetched in the background, and the user is unlimited until the
// limit has arrived.
type rates struct {
	mu          sync.Mutex
	revision    int64 // the auth revision for which the limits were fetched
	byPrincipal map[string]*rate
}

type rate struct {
	asked  time.Time
	status *kvpb.AuthStatusResponse // nil until a node has answered
	bucket usage.Bucket
}

// admit charges a request to its principal and returns how long it must wait for its turn, or refuses it. A gateway's requests are
// charged by the node that checks their token.
func (l *rates) admit(ctx context.Context, p *permits, principal string, now time.Time) (time.Duration, error) {
	revision := p.users.Load()
	if revision <= 0 || natsbus.Anonymous(principal) || principal == auth.Gateway {
		return 0, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.revision != revision {
		l.revision, l.byPrincipal = revision, map[string]*rate{}
	}
	r := l.byPrincipal[principal]
	if r == nil {
		r = new(rate)
		l.byPrincipal[principal] = r
	}
	// Fetch the limit again if it is outdated: the last attempt may have failed, or may have reached a node that lags.
	if int64(r.status.GetAuthRevision()) < revision && now.Sub(r.asked) > follow.Timeout {
		r.asked = now
		go l.fetch(ctx, p, principal, r)
	}
	wait := r.bucket.Wait(now)
	if wait > usage.TurnWaitMax {
		return 0, usage.Exceeded(r.status.User, r.status.Limits.Rate, "history and sync requests per second", wait)
	}
	r.bucket.Take(1)
	return wait, nil
}

func (l *rates) fetch(ctx context.Context, p *permits, principal string, r *rate) {
	status := new(kvpb.AuthStatusResponse)
	if p.request(ctx, principal, "", api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, status) == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		r.status, r.bucket = status, usage.NewBucket(status.Limits.GetRate())
	}
}
