package routing

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

var (
	errUnknown = api.Errorf(api.KindTimeout, "the leader failed or changed before it answered, so the request may have taken effect")
	errUnsent  = api.Errorf(api.KindOverloaded, "the write has waited too long behind earlier writes: wait for their replies, then try again")
	movedText  = lock.ErrMoved().Error()
)

// outcomeOf classifies an answer, and returns its error if it has one.
func outcomeOf(a *RelayRecord) (resend.Outcome, *api.Error) {
	h := a.Header
	switch {
	case h[api.HeaderError] != nil:
	case h[api.HeaderDuplicate] != nil && h[api.HeaderOmitted] != nil:
		return resend.Omitted, nil
	case a.Read:
		return resend.Read, nil
	default:
		return resend.Succeeded, nil
	}
	e := api.ParseError(h, a.Data)
	switch {
	case e.Kind == api.KindNoLeader:
		return resend.Deferred, e
	case e.Error() == movedText:
		return resend.Interrupted, e
	case h[api.HeaderDuplicate] != nil:
		return resend.Failed, e
	case e.Kind.Unknown():
		return resend.Uncertain, e
	// The permissions for locks and for changes of users are checked before the message id.
	case e.Kind.BeforeDeduplication(), e.Kind == api.KindPermissionDenied:
		return resend.Refused, e
	}
	return resend.Failed, e
}

// cover reports whether a request is retried after an error.
func (r Retries) cover(e *api.Error) bool {
	if e.Kind == api.KindOverloaded {
		return r == RetryOverloaded && e.RetryAfter == 0 // a rate limit refuses only a publisher that cannot be paused
	}
	return r != RetryNone && e.Kind.Retryable() && e.Message != mvcc.ErrFloorExpired.Message
}

// take classifies the answer to one of the call's attempts, and keeps what the verdict may need of it.
func (c *relayCall) take(a *RelayRecord) resend.Outcome {
	outcome, e := outcomeOf(a)
	switch {
	case outcome == resend.Omitted:
		c.omitted = &nats.Msg{Header: a.Header, Data: bytes.Clone(a.Data)}
	case outcome == resend.Succeeded && c.op.Name == "batch-leader":
		return c.batch.take(&c.record, a)
	case outcome == resend.Uncertain && c.retries.cover(e):
		return resend.Interrupted
	case outcome == resend.Deferred, outcome == resend.Refused && c.retries.cover(e):
		c.refusal = e
		return resend.Deferred
	case c.claimed && e != nil && e.Kind == api.KindOverloaded: // if the call ended, its client would not be told that it has the lock
		c.refusal = e
		return resend.Deferred
	}
	return outcome
}

// revision returns the revision of a successful write, or 0 if that says nothing about the order of the writes.
func (c *relayCall) revision(a *RelayRecord) int64 {
	text := a.Header[api.HeaderRevision]
	if len(text) == 0 || (c.sent == 1 && a.Header[api.HeaderDuplicate] != nil) { // its client has repeated an earlier write
		return 0
	}
	revision, _ := strconv.ParseInt(text[0], 10, 64) // 0 if it is malformed
	return revision
}

// takeAnswers handles a frame of answers.
func (r *Relay) takeAnswers(m *nats.Msg) {
	for frame := m.Data; len(frame) > 0; {
		a, rest, err := cutRecord(frame)
		if err != nil { // the remaining calls expire
			return
		}
		r.takeAnswer(&a)
		frame = rest
	}
}

func (r *Relay) takeAnswer(a *RelayRecord) {
	c, verdict := r.settle(a)
	r.finish(c, verdict, &nats.Msg{Header: a.Header, Data: a.Data})
}

// takeRefusal handles the reply to a frame that was not served: no node has received it, or the leader's queue was full.
func (r *Relay) takeRefusal(m *nats.Msg) {
	var first, last uint64
	if _, err := fmt.Sscanf(m.Subject[len(r.refusalsTo):], "%d.%d", &first, &last); err != nil || last-first > frameBytes {
		return
	}
	r.refuse(first, last, cmp.Or(api.ParseError(m.Header, m.Data), errNoLeader))
}

var errNoLeader = member.ErrNoLeader("request")

// refuse answers the attempts from first to last with an error, after which they have had no effect.
func (r *Relay) refuse(first, last uint64, e *api.Error) {
	answer := RelayRecord{Header: e.Header(), Data: e.Body()}
	for answer.attempt = first; answer.attempt <= last; answer.attempt++ {
		if c, verdict := r.settle(&answer); verdict == resend.Answer {
			r.fail(c, e)
		} else {
			r.finish(c, verdict, nil)
		}
	}
}

// settle passes an answer to the queue. The call is nil if the verdict is resend.Pending.
func (r *Relay) settle(a *RelayRecord) (*relayCall, resend.Verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	queued := r.queue.Awaiting(a.attempt)
	if queued == nil {
		return nil, resend.Pending
	}
	now, c := r.now(), &queued.Request
	outcome := c.take(a)
	_, verdict := r.queue.Answered(now, a.attempt, outcome, c.revision(a))
	if r.queue.Backlogged() {
		r.wake.Notify()
	}
	switch {
	case verdict == resend.Pending:
		return nil, verdict
	case outcome == resend.Interrupted && queued.Waits: // the answer tells the client to repeat an id that it does not have
		verdict = resend.Unknown
	}
	return c, verdict
}

// finish sends a client the verdict on its call. answer is the leader's, if there is one.
func (r *Relay) finish(c *relayCall, verdict resend.Verdict, answer *nats.Msg) {
	switch verdict {
	case resend.Pending:
	case resend.NoEffect:
		r.fail(c, cmp.Or[error](c.refusal, errNoLeader))
	case resend.Unsent:
		r.fail(c, errUnsent)
	case resend.Unknown:
		r.fail(c, errUnknown)
	case resend.WithoutResults:
		r.deliver(c, c.omitted)
	case resend.Answer:
		r.deliver(c, answer)
	}
}

func (r *Relay) fail(c *relayCall, err error) {
	r.deliver(c, r.Node.Refusal(c.op, &c.record, time.Duration(r.now()-c.arrived), err))
}

// deliver sends a client its reply. A client that has sent no message id does not learn that its request was repeated.
func (r *Relay) deliver(c *relayCall, reply *nats.Msg) {
	r.release(c)
	if c.record.AddedID != "" {
		delete(reply.Header, api.HeaderDuplicate)
	}
	if c.batch.answered != nil {
		reply = c.batch.complete(reply, r.replyLimit(c))
	}
	if c.done != nil {
		c.done(reply)
		return
	}
	r.reply(c.record.Reply, reply)
}

func (r *Relay) reply(subject string, m *nats.Msg) {
	if m.Subject = subject; subject == "" {
		return
	}
	if len(m.Data) > fair.LargeBytes {
		r.Clients.NotifyLargeReply()
	}
	_ = r.replies.PublishMsg(m) // fails only if the connection is closing
}
