package client

import (
	"context"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// attempts keeps all attempts of a write open until the call ends, and accepts the first answer to
// any of them.
//
// It belongs to the goroutine of the call.
type attempts struct {
	// ctx ends with the call, and has its deadline.
	ctx      context.Context
	outcomes chan numberedOutcome
	// started counts all attempts, and open those whose outcome has not been received.
	started, open int
	// unknown is set once an attempt has ended that may have taken effect.
	unknown bool
}

// keepsAttemptsOpen reports whether a later attempt cannot replace an earlier one. That holds for:
//   - A write that returns results. Only the attempt that takes effect is sure to get them, because
//     the store remembers at most api.DedupResultBytes of a reply.
//   - A change of users. A node hashes its passwords again for each attempt, which can take seconds.
func (r *request) keepsAttemptsOpen() bool {
	return r.returnsResults() || r.subject == api.SubjectAuthChange
}

// numberedOutcome is the outcome of an attempt. The first attempt has the number 1.
type numberedOutcome struct {
	outcome
	attempt int
}

// transmit starts another attempt. It returns the outcome of that attempt or a definite answer to
// an earlier one, whichever comes first. After patience it returns context.DeadlineExceeded, and
// leaves the attempt open.
func (a *attempts) transmit(c *Client, r request, patience time.Duration) (*nats.Msg, error) {
	a.start(c, r)
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for {
		select {
		case o := <-a.outcomes:
			a.record(c, r, o)
			if o.lacksResults() {
				return a.awaitResults(c, r, o.reply), nil
			}
			if o.attempt == a.started || o.definite() {
				return o.reply, o.err
			}
		case <-timer.C:
			return nil, context.DeadlineExceeded
		case <-a.ctx.Done():
			return nil, a.ctx.Err()
		}
	}
}

func (a *attempts) start(c *Client, r request) {
	a.started++
	a.open++
	number := a.started
	// The attempts run at the same time, and each one sets headers.
	r.header = maps.Clone(r.header)
	go func() {
		reply, err := c.transmit(a.ctx, r, longestAttempt)
		select {
		case a.outcomes <- numberedOutcome{outcome{reply, err}, number}:
		case <-a.ctx.Done():
		}
	}()
}

func (a *attempts) record(c *Client, r request, o numberedOutcome) {
	a.open--
	if o.err != nil {
		a.unknown = a.unknown || c.transportFailure(r, o.err).sent
		return
	}
	refusal := api.ParseError(o.reply.Header, o.reply.Data)
	a.unknown = a.unknown || refusal != nil && refusal.Kind.Unknown()
}

// awaitResults is called with the reply to a repeat, which lacks the results. The reply to the
// attempt that took effect may still be on its way, so awaitResults waits for the open attempts.
// It returns the best reply.
func (a *attempts) awaitResults(c *Client, r request, repeat *nats.Msg) *nats.Msg {
	timer := time.NewTimer(slowAttempt)
	defer timer.Stop()
	for a.open > 0 {
		select {
		case o := <-a.outcomes:
			a.record(c, r, o)
			if o.err == nil && !o.lacksResults() && api.ParseError(o.reply.Header, o.reply.Data) == nil {
				return o.reply
			}
		case <-timer.C:
			return repeat
		case <-a.ctx.Done():
			return repeat
		}
	}
	return repeat
}

// skipLast waits for the end of a call that has little time left. A node without a leader holds
// an attempt for most of that time. Its refusal could then come too late, and a write that is known
// not to be applied would end with an unknown outcome.
func (a *attempts) skipLast(began time.Time) {
	deadline, _ := a.ctx.Deadline()
	if time.Until(deadline) < min(2*quickAttempt, time.Since(began)/4) {
		<-a.ctx.Done()
	}
}

// mayHaveTakenEffect reports whether an attempt is still open, or has ended with an unknown outcome.
func (a *attempts) mayHaveTakenEffect() bool { return a.open > 0 || a.unknown }

// definite reports whether the outcome is a reply that another attempt would not change.
func (o outcome) definite() bool {
	if o.err != nil {
		return false
	}
	refusal := api.ParseError(o.reply.Header, o.reply.Data)
	return refusal == nil || !refusal.Kind.Retryable()
}

// lacksResults reports whether the outcome is the reply to a repeat, without the write's results.
func (o outcome) lacksResults() bool {
	return o.err == nil && o.reply.Header[api.HeaderDuplicate] != nil && o.reply.Header[api.HeaderOmitted] != nil
}
