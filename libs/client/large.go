package client

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
)

// At most largeRequestsMax requests above largeRequestBytes are in flight. That keeps the leader
// busy; more would only queue in the connection and the routes, ahead of lease renewals.
const (
	largeRequestBytes = 256 << 10
	largeRequestsMax  = 8
)

// largeFits is the rule for large requests. A gateway's client that has none in flight may exceed
// largeRequestsMax, because the others may be waiting for refusals that the leader delays.
func largeFits(own, all, _ int64) bool {
	return all < largeRequestsMax || own == 0 && all < 2*largeRequestsMax
}

// awaitTurn waits until a large request may be sent. A gateway's clients are served round-robin.
func (c *Client) awaitTurn(ctx context.Context) *failure {
	ctx, cancel := withDeadline(ctx, c.timeout)
	defer cancel()
	if c.large.Enter(ctx, fair.SenderOf(ctx), 1) {
		return nil
	}
	return &failure{err: api.Errorf(api.KindOverloaded, "too many large requests of this client are in progress: send fewer at a time"), again: true, pause: busyPause}
}

// endTurn follows a successful awaitTurn.
func (c *Client) endTurn(ctx context.Context) { c.large.Leave(fair.SenderOf(ctx), 1) }

// valueWritesMax bounds the writes in progress that return values. A leader answers many writes at
// once, and NATS drops what exceeds 64 MiB on the way to a connection. The values would be lost
// then, although the writes took effect. With this limit, replies with one value of api.MaxRequestBytes
// each fit. Replies near api.MaxAnswerBytes, and those to writes that were repeated several times
// while the leader stalled, fit only if the connection is read meanwhile.
const valueWritesMax = 32

// valuesFit is to writes that return values what largeFits is to large requests.
func valuesFit(own, all, _ int64) bool {
	return all < valueWritesMax || own == 0 && all < valueWritesMax+largeRequestsMax
}

// awaitValueTurn waits until a write that returns values may start. A gateway's clients are served
// round-robin. The caller must leave c.values unless there is an error.
func (c *Client) awaitValueTurn(ctx context.Context) error {
	if c.values.Enter(ctx, fair.SenderOf(ctx), 1) {
		return nil
	}
	return withCause(api.Errorf(api.KindOverloaded, "the write was not sent, because %d earlier writes of this client that return values are unanswered", valueWritesMax), ctx)
}
