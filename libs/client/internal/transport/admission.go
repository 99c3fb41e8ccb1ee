package transport

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// At most largeRequestsMax requests of more than largeRequestBytes are in flight. That many keep the leader busy. More would only
// queue in the connection and in the NATS routes between nodes, where they would delay lease renewals.
const (
	largeRequestBytes = 256 << 10
	largeRequestsMax  = 8
)

// largeFits reports whether another large request may start. all counts the large requests in flight. In a gateway, own counts
// those that were made for the same gateway client as the new request. A gateway client that has none in flight may exceed
// largeRequestsMax, because the requests of other clients may be waiting for refusals that the leader delays.
func largeFits(own, all, _ int64) bool {
	return all < largeRequestsMax || (own == 0 && all < 2*largeRequestsMax)
}

// valueWritesMax bounds the number of writes in flight that return values. The leader answers many writes at once, and NATS drops
// messages once more than 64 MiB are pending for a connection. The returned values would then be lost, although the writes took
// effect.
//
// With this limit, the replies stay below 64 MiB if each has one value of api.MaxRequestBytes. Two cases need more, and work only
// if the client reads from the connection meanwhile: replies near api.MaxAnswerBytes, and replies to writes that were repeated
// several times while the leader stalled.
const valueWritesMax = 32

// valuesFit is like largeFits, for writes that return values.
func valuesFit(own, all, _ int64) bool {
	return all < valueWritesMax || (own == 0 && all < valueWritesMax+largeRequestsMax)
}

// inFlightMax bounds the number of reads, and separately of writes, that a client has in flight or is retrying. Without this
// bound, calls would pile up during a stall, and their retries would keep the cluster overloaded.
const inFlightMax = 2048

// admission records which of the client's limits a call counts against, so that release can undo that.
type admission struct{ slot, values, large, upload, waited bool }

// admit waits until the client's limits on requests in flight allow a call to start. A call waits only before its first attempt.
// If retries waited too, the store might forget a write's message id meanwhile. In a gateway, the waiting calls of different
// clients are admitted round-robin. The caller must pass the result to release, even after an error.
func (c *Conn) admit(ctx context.Context, r *Request, end deadline) (held admission, err error) {
	slots, full := c.laneOf(r).slots, false
	if r.Wait == 0 && r.Attempts == 0 && fair.CallOf(ctx) == nil { // a gateway limits each of its clients itself
		select {
		case slots <- struct{}{}:
			held.slot = true
		default:
			full = !ops.Find(r.Subject).Has(ops.Reserved | ops.Fanout)
		}
	}
	values, large := r.returnsValues(), len(r.Body) > largeRequestBytes && r.Wait == 0
	if held.waited = full || values || large; held.waited {
		var cancel context.CancelFunc
		ctx, cancel = end.bound(ctx)
		defer cancel()
	}
	if full {
		select {
		case slots <- struct{}{}:
			held.slot = true
		case <-ctx.Done():
			return held, notSent(ctx, r, inFlightMax, "requests of this client")
		}
	}
	if held.values = values && c.values.Enter(ctx, fair.SenderOf(ctx), 1); held.values != values {
		return held, notSent(ctx, r, valueWritesMax, "writes of this client that return values")
	}
	if held.large = large && c.large.Enter(ctx, fair.SenderOf(ctx), 1); held.large != large {
		return held, notSent(ctx, r, largeRequestsMax, "large requests of this client")
	}
	if held.upload = len(r.Body) > batchPartBytes; held.upload {
		c.uploading.Add(int64(len(r.Body)))
	}
	return held, nil
}

func notSent(ctx context.Context, r *Request, limit int, what string) error {
	return WithCause(api.Errorf(api.KindOverloaded, "%s was not sent, because %d earlier %s are unanswered", r.Subject, limit, what), ctx)
}

func (c *Conn) release(ctx context.Context, r *Request, held admission) {
	if held.slot {
		<-c.laneOf(r).slots
	}
	if held.values {
		c.values.Leave(fair.SenderOf(ctx), 1)
	}
	if held.large {
		c.large.Leave(fair.SenderOf(ctx), 1)
	}
	if held.upload {
		c.uploading.Add(-int64(len(r.Body)))
	}
}
