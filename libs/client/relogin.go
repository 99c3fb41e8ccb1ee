package client

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// acrossLogin runs one step of a long wait, such as the wait for a lock. It repeats the step while it fails only because the
// client is about to log in again.
//
// When authentication is enabled or a password changes, a node refuses a connection's requests just before
// it closes the connection. The client then reconnects with its credentials. If that new login is refused,
// or if the node still refuses the requests after loginGrace, the error is returned.
func (c *Client) acrossLogin(ctx context.Context, step func() error) error {
	var refusedSince time.Time
	for pause := newBackoff(); ; {
		began := time.Now()
		err := step()
		refusal, ok := errors.AsType[*api.Error](err)
		if !ok || refusal.Kind != api.KindUnauthenticated || refusal == transport.ErrLoginEnded {
			return err
		}
		// If this step ran for longer than loginGrace, the node accepted the login at first. So this refusal has a new cause, and
		// the grace period restarts.
		if refusedSince.IsZero() || time.Since(began) > c.loginGrace() {
			refusedSince = time.Now()
		}
		if time.Since(refusedSince) > c.loginGrace() || !pause.sleep(ctx, retry.BusyPause) {
			return err
		}
	}
}
