package client

import (
	"context"

	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/libs/api"
)

// At most largeRequestsMax requests above largeRequestBytes are in flight. That keeps the leader
// busy; more would only queue in the connection and the routes, ahead of lease renewals.
const (
	largeRequestBytes = 256 << 10
	largeRequestsMax  = 8
)

// awaitTurn waits until a large request may be sent. A gateway's clients are served round-robin.
func (c *Client) awaitTurn(ctx context.Context) *failure {
	ctx, cancel := withDeadline(ctx, c.timeout)
	defer cancel()
	if c.large.Acquire(ctx, fair.SenderOf(ctx)) {
		return nil
	}
	return &failure{err: api.Errorf(api.KindOverloaded, "too many large requests of this client are in progress: send fewer at a time"), again: true, pause: busyPause}
}
