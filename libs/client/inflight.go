package client

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/ops"
	"github.com/kvorum/kvorum/libs/api"
)

// inFlightMax bounds the reads, and separately the writes, that a client sends and retries at a time.
// Without it, the retries of the calls that pile up during a stall keep the cluster overloaded.
// Calls wait before their first attempt, so that no retry is delayed beyond the life of its message id.
const inFlightMax = 2048

// acquire waits for a slot, unless the request needs none. A gateway limits each of its clients itself.
func (l *lane) acquire(ctx context.Context, r request) (held bool, err *api.Error) {
	if r.wait > 0 || fair.CallOf(ctx) != nil {
		return false, nil
	}
	select {
	case l.slots <- struct{}{}:
		return true, nil
	default:
	}
	if ops.Find(r.subject).Has(ops.Reserved | ops.Fanout) {
		return false, nil
	}
	ctx, cancel := withDeadline(ctx, l.c.timeout)
	defer cancel()
	select {
	case l.slots <- struct{}{}:
		return true, nil
	case <-ctx.Done():
		return false, api.Errorf(api.KindOverloaded, "%s was not sent, because %d earlier requests of this client are unanswered", r.subject, cap(l.slots))
	}
}

func (l *lane) release() { <-l.slots }
