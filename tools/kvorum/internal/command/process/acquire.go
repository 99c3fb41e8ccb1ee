package process

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/slots"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// releasePatience bounds giving a name back; it runs out otherwise.
const releasePatience = 3 * time.Second

// acquire calls take with a new session until it succeeds, and returns that session, which the caller closes. After
// an outage or the loss of the session it starts over, until limited ends. Only ctx bounds the first attempt.
func acquire(ctx, limited context.Context, s *command.Session, ttl time.Duration, take func(context.Context, *client.Session) error) (*client.Session, error) {
	for attempt, logged := ctx, ""; ; attempt = limited {
		held, err := newSession(attempt, s, ttl)
		if err == nil {
			if err = take(attempt, held); err == nil {
				return held, nil
			}
			closeSession(ctx, held)
		}
		if limited.Err() != nil || !temporary(s, err) {
			return nil, err
		}
		if line := command.OneLine(err); line != logged {
			logged = line
			s.Logf("still waiting: %s", line)
		}
		if !wait.Sleep(limited, waitInterval) {
			return nil, err
		}
	}
}

// temporary reports whether a new session may succeed after err.
func temporary(s *command.Session, err error) bool {
	switch kind := api.KindOf(err); {
	case kind == api.KindUnauthenticated, kind == api.KindLoginFailed: // the client has already tried until its deadline
		return false
	case errors.Is(err, context.DeadlineExceeded), kind == api.KindOverloaded, kind == api.KindNoSpace, slots.IsRestored(err):
		return true
	case s.Client == nil: // Connect fails early only for a lasting cause, such as an unknown CA
		return false
	default:
		return kind.Retryable() || kind == api.KindLeaseNotFound
	}
}

func newSession(ctx context.Context, s *command.Session, ttl time.Duration) (*client.Session, error) {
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

// closeSession also works after ctx has ended.
func closeSession(ctx context.Context, held *client.Session) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
	defer cancel()
	_ = held.Close(ctx) // the lease expires otherwise
}

// awaitRenewal returns once the session of a new holder has a third of its time left. After an outage or a pause it may
// have less, and whatever the holder started would be stopped at once.
func awaitRenewal(ctx context.Context, lock claim, held *client.Session, ttl time.Duration) error {
	for lock.Err() == nil && held.Left() < ttl/3 {
		if !wait.Sleep(ctx, min(lookAtLease, ttl/killAt)) {
			return ctx.Err()
		}
	}
	return lock.Err()
}
