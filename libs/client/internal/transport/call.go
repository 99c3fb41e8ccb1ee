package transport

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// staleDecision is how long a decision to retry a write stays valid. If the retry has not been sent by then, the decision is made
// again.
const staleDecision = 500 * time.Millisecond

// call is a request in progress.
//
// The caller's goroutine makes the first attempt, which is nearly always the only one. If that attempt is late or fails
// temporarily, a timer starts a supervisor goroutine, which makes each further attempt on a new goroutine. In that case the
// caller passes the outcome of the first attempt to the supervisor, and waits for the supervisor's result.
type call struct {
	conn     *Conn
	ctx      context.Context
	request  Request
	policy   retry.Policy
	began    time.Time
	deadline deadline

	late     *time.Timer    // starts the supervisor if the first attempt is late
	outcomes chan outcome   // carries the attempts' outcomes to the supervisor
	ended    chan time.Time // closed by the supervisor; it has the type that Node.Answer takes
	result   outcome        // set before ended is closed

	mu      sync.Mutex           // also guards changes of request.Header
	cancels []context.CancelFunc // cancel the attempts that were sent on a connection
	floor   []string             // the value of api.HeaderRequestFloor for a write's next attempt
	// uncertainSince is the time at which the oldest attempt with an unknown outcome was sent. It is zero if no attempt before
	// the newest may have taken effect.
	uncertainSince time.Time
}

// outcome is how an attempt or a call has ended.
type outcome struct {
	reply   *nats.Msg
	err     error
	attempt int // counts from 1; 0 for a lease renewal that was sent on secondConn
}

func newCall() any { return &call{outcomes: make(chan outcome, 1), ended: make(chan time.Time)} }

// Do sends a request, and retries it until there is a definite answer or the deadline passes. If a server's error reply has ended
// the call, Do returns that reply together with the error.
func (c *Conn) Do(ctx context.Context, r Request) (*nats.Msg, error) {
	began, lane := time.Now(), c.laneOf(&r)
	end := c.deadlineOf(ctx, began)
	if r.Attempts > 0 {
		end = deadline{at: began.Add(retry.Never)}
	}
	held, err := c.admit(ctx, &r, end)
	defer c.release(ctx, &r, held)
	if err != nil {
		return nil, err
	}
	if held.waited {
		began = time.Now()
	}
	k := c.calls.Get().(*call)
	k.conn, k.ctx, k.request, k.policy, k.began, k.deadline = c, ctx, r, r.policy(&lane.pace), began, end
	if r.Write {
		k.floor = c.currentFloor()
		r.Header[api.HeaderRequestFloor] = k.floor
	}
	result := k.run()
	if held.upload && result.err == nil {
		c.interrupted.Store(0)
	}
	switch {
	case r.Slow || r.Wait > 0:
	case result.reply == nil:
		lane.tookAtLeast(time.Since(began))
	default:
		lane.took(time.Since(began))
	}
	return result.reply, result.err
}

// run makes the first attempt, and returns the result of the call. k must not be used afterwards.
func (k *call) run() outcome {
	if k.mayBeOffline() {
		if err := k.offline(); err != nil {
			k.report(outcome{err: err, attempt: 1})
			k.supervise()
			return k.result
		}
		k.began = time.Now()
	}
	left := k.deadline.left(k.began)
	if k.late == nil {
		k.late = time.AfterFunc(retry.Never, k.supervise)
	}
	k.late.Reset(min(k.policy.FirstPing(), left))
	first := outcome{attempt: 1}
	first.reply, first.err = k.attempt(&k.request, min(k.policy.Timeout(), left), true)
	if k.late.Stop() {
		if f := k.conn.failureOf(&k.request, first); f == nil || !f.again {
			if f != nil {
				first.err = f.err
			}
			clear(k.cancels)
			k.ctx, k.request, k.cancels = nil, Request{}, k.cancels[:0]
			k.conn.calls.Put(k)
			return first
		}
		k.late.Reset(0)
	}
	k.report(first)
	<-k.ended
	return k.result
}

func (k *call) report(o outcome) {
	select {
	case k.outcomes <- o:
	case <-k.ended:
	}
}

// attemptContext returns a context that ends with the call. k.mu is locked.
func (k *call) attemptContext() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(k.ctx)
	select {
	case <-k.ended:
		cancel()
	default:
		k.cancels = append(k.cancels, cancel)
	}
	return ctx, cancel
}

// supervise retries the call until it has a result, and then cancels the attempts that are still open.
func (k *call) supervise() {
	s := supervisor{call: k, rules: retry.Start(k.policy, rand.Uint64()), busy: k.conn.BusyTime()}
	k.result = s.decide()
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.ended)
	for _, cancel := range k.cancels {
		cancel()
	}
}

// supervisor retries a call whose first attempt is late or has failed. It carries out the decisions of a retry.Call.
type supervisor struct {
	*call
	rules   *retry.Call
	pong    <-chan struct{} // nil unless a ping is awaited
	body    []byte          // a copy for repeats, which may read it after the call has ended
	cause   *api.Error      // the last known cause of failure
	partial *nats.Msg       // a successful reply that lacks the write's results
	refusal *api.Error      // a non-retryable error that does not tell whether other attempts took effect
	refused *nats.Msg       // the reply that carried the error in the field refusal
	busy    time.Duration   // the link's BusyTime when the supervisor started
	aside   bool            // the request, a lease renewal, was sent on secondConn
}

func (s *supervisor) decide() outcome {
	timer := time.NewTimer(retry.Never)
	defer timer.Stop()
	for {
		now, end := time.Since(s.began), s.deadline.left(s.began)
		if len(s.outcomes) > 0 { // take waiting outcomes first, even if the deadline has passed
			if result, done := s.take(<-s.outcomes); done {
				return result
			}
			continue
		}
		if s.ctx.Err() != nil || now >= end {
			return s.giveUp(now >= end)
		}
		step := s.rules.Next(now, end)
		if step.Lost {
			s.conn.failover.Suspect()
		}
		switch step.Action {
		case retry.GiveUp:
			return s.giveUp(false)
		case retry.Ping:
			s.pong = s.conn.ping()
		case retry.Send:
			s.repeat(step, now)
		case retry.Wait:
			timer.Reset(min(step.Until-now, end-now, s.bypass()))
			select {
			case o := <-s.outcomes:
				if result, done := s.take(o); done {
					return result
				}
			case <-s.pong:
				s.pong = nil
				s.rules.Pong(time.Since(s.began))
			case <-timer.C:
			case <-s.ctx.Done():
			}
		}
	}
}

func (s *supervisor) repeat(step retry.Step, decided time.Duration) {
	refusal := s.offline()
	// If s.offline has waited for a handshake, the store may have forgotten the write's message id by now. So do not send this
	// attempt.
	if refusal == nil && s.request.Write && s.conn.config.Node == nil && time.Since(s.began)-decided > staleDecision {
		refusal = errNotConnected
	}
	if refusal != nil {
		s.take(outcome{err: refusal, attempt: step.Attempt})
		return
	}
	r := s.copyRequest()
	s.pong = nil
	go func() {
		reply, err := s.attempt(r, step.Timeout, false)
		s.report(outcome{reply, err, step.Attempt})
	}()
}

func (s *supervisor) copyRequest() *Request {
	r := s.request
	if s.body == nil {
		s.body = bytes.Clone(r.Body)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Header, r.Body = maps.Clone(r.Header), s.body
	if r.Write {
		r.Header[api.HeaderRequestFloor], s.uncertainSince = s.floor, time.Time{}
		if at := s.rules.UncertainSince(); at != retry.Never {
			s.uncertainSince = s.began.Add(at)
		}
	}
	return &r
}

// take processes the outcome of an attempt. If that decides the call, it returns the call's result and true.
func (s *supervisor) take(o outcome) (result outcome, done bool) {
	s.mu.Lock() // the first attempt may be setting headers
	defer s.mu.Unlock()
	f, now := s.conn.failureOf(&s.request, o), time.Since(s.began)
	switch {
	case f == nil && o.reply.Header[api.HeaderDuplicate] != nil && o.reply.Header[api.HeaderOmitted] != nil:
		s.partial, s.pong = o.reply, nil
		s.rules.Inconclusive(now, o.attempt)
		return outcome{}, false
	case f == nil:
		return o, true
	case o.attempt == 0:
		return outcome{}, false
	}
	s.rules.Failed(now, o.attempt, retry.Failure{Kind: f.err.Kind, RetryAfter: f.err.RetryAfter, Unknown: f.sent, Moved: f.silent})
	if !f.again {
		if settle(&s.request, f.err, s.rules.MayHaveTakenEffect()).Kind != f.err.Kind {
			s.refusal, s.refused, s.pong = f.err, o.reply, nil
			s.rules.Inconclusive(now, o.attempt)
			return outcome{}, false
		}
		return outcome{reply: o.reply, err: f.err}, s.partial == nil
	}
	if f.suspect {
		s.conn.failover.Suspect()
	}
	// If a refused login is the recorded cause, keep it. It tells the user more than a later error about an unreachable server.
	if !f.silent && (s.cause != ErrLoginEnded || f.err.Kind != api.KindUnavailable) {
		s.cause = f.err
	}
	return outcome{}, false
}

// giveUp returns the result of a call without a complete and definite answer.
func (s *supervisor) giveUp(timedOut bool) outcome {
	if s.partial != nil {
		return outcome{reply: s.partial}
	}
	if s.refusal != nil {
		return outcome{reply: s.refused, err: settle(&s.request, s.refusal, s.rules.MayHaveTakenEffect())}
	}
	// A call can time out or be canceled before its first ping or retry. Ping anyway, so that the client still detects a hung or
	// partitioned node, and moves to another.
	if s.conn.dialer != nil && s.rules.MayHaveTakenEffect() {
		s.conn.ping()
		if timedOut {
			s.conn.failover.Suspect()
		}
	}
	if _, bounded := s.ctx.Deadline(); bounded && timedOut {
		<-s.ctx.Done() // callers expect ctx.Err() to be set after a timeout
	}
	err := expired(&s.request, s.cause, s.rules.MayHaveTakenEffect())
	if timedOut && s.ctx.Err() == nil {
		return outcome{err: fmt.Errorf("%w (%w)", err, context.DeadlineExceeded)}
	}
	return outcome{err: WithCause(err, s.ctx)}
}
