package processcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// releasePatience bounds the time spent releasing a lock or closing a session. If that fails, the lease expires by itself.
const releasePatience = 3 * time.Second

// acquire calls take, which takes a lock or wins an election, with a new session until it succeeds. It returns that session,
// which the caller must close. After an outage, an expired lease or a restore of the store, it starts over until the context
// limited ends. The first attempt is bounded only by ctx.
func acquire(ctx, limited context.Context, s *subcommand.Session, ttl time.Duration, take func(context.Context, *client.Session) error) (*client.Session, error) {
	w := waiter{s: s, ttl: ttl, take: take}
	for attempt, logged := ctx, ""; ; attempt = limited {
		held, err := newSession(attempt, s, ttl)
		if err == nil {
			if err = w.contend(attempt, held); err == nil {
				return held, nil
			}
			closeSession(ctx, held)
		}
		if limited.Err() != nil || !temporary(s, err) {
			return nil, err
		}
		if w.removed != nil && held != nil {
			continue // contend decides with the next session whether the wait was cancelled
		}
		if line := subcommand.OneLine(err); line != logged {
			logged = line
			s.Logf("still waiting: %s", line)
		}
		if !wait.Sleep(limited, waitInterval) {
			return nil, err
		}
	}
}

// errCancelled ends a wait after somebody has deleted the waiter's key or revoked its lease.
var errCancelled = errors.New("the wait was cancelled")

// waiter is what acquire remembers from one session to the next. The client may be replaced in between.
type waiter struct {
	s    *subcommand.Session
	ttl  time.Duration
	take func(context.Context, *client.Session) error

	// clusterUID identifies the store in which the waiter has queued. It is empty until a server has reported it.
	clusterUID string
	// removed is the error with which the waiter lost its place in the lock's queue although its lease cannot have expired.
	// Either somebody has cancelled the wait, or the store was restored. The cluster UID of the next session tells which.
	removed error
}

// contend calls take with a new session, unless the wait was cancelled.
func (w *waiter) contend(ctx context.Context, held *client.Session) error {
	switch {
	case w.clusterUID != "" && w.clusterUID != held.ClusterUID():
		// The new store may not know the lock's former holder, which can keep working until its lease would have expired.
		w.s.Logf("the store was restored or set up anew: queueing again in %s, when the former holder has stopped", w.ttl)
		if !wait.Sleep(ctx, w.ttl) {
			return ctx.Err()
		}
	case w.removed != nil:
		return fmt.Errorf("%w: %s", errCancelled, subcommand.OneLine(w.removed))
	}
	err := w.take(ctx, held)
	w.clusterUID, w.removed = held.ClusterUID(), nil
	// Require a margin of the lease's TTL, which allows for a server whose clock runs faster than this machine's.
	cannotHaveExpired := held.Left() > w.ttl/killAt
	if kind := api.KindOf(err); cannotHaveExpired && (kind == api.KindLeaseNotFound || kind == api.KindNotHeld) {
		w.removed = err
	}
	return err
}

// temporary reports whether a new session may succeed after err.
func temporary(s *subcommand.Session, err error) bool {
	switch kind := api.KindOf(err); {
	case kind == api.KindUnauthenticated, kind == api.KindLoginFailed: // the client has already tried until its deadline
		return false
	case errors.Is(err, context.DeadlineExceeded), kind == api.KindOverloaded, kind == api.KindNoSpace:
		return true
	case s.Client == nil: // Connect fails early only for a lasting cause, such as an unknown CA
		return false
	default:
		return kind.Retryable() || kind == api.KindLeaseNotFound || kind == api.KindNotHeld
	}
}

func newSession(ctx context.Context, s *subcommand.Session, ttl time.Duration) (*client.Session, error) {
	if s.Client != nil && s.Client.Conn().IsClosed() {
		s.Client.Close()
		s.Client = nil
	}
	if s.Client == nil {
		if _, err := s.Connect(ctx); err != nil {
			return nil, err
		}
	}
	return s.Client.NewSession(ctx, client.SessionTTL(ttl))
}

// closeSession closes a session and so revokes its lease, even if ctx has ended.
func closeSession(ctx context.Context, held *client.Session) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
	defer cancel()
	_ = held.Close(ctx) // if this fails, the lease expires
}

// awaitRenewal waits until the session of a lock's new holder has at least a third of its TTL left. After an outage or a
// suspension of this process it may have less, and a command that started then would be stopped at once.
func awaitRenewal(ctx context.Context, lock claim, held *client.Session, ttl time.Duration) error {
	for lock.Err() == nil && held.Left() < ttl/3 {
		if !wait.Sleep(ctx, min(lookAtLease, ttl/killAt)) {
			return ctx.Err()
		}
	}
	return lock.Err()
}
