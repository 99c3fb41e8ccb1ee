package client

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/ops"
	"github.com/kvorum/kvorum/libs/api"
)

// An attempt that stays unanswered is repeated: after quickAttempt at first for
// what is answered in milliseconds, so that a request that died with its leader
// costs a fraction of a second; later if all calls take long (see pace); then ever
// more patiently, up to slowAttempt, which is longer than a node holds a request
// for a leader: its answer tells the cause. The server is told for how long, and
// works on nothing that is waited for no more: what it may take long for, a range, is
// waited for longer from the beginning, and longer still each time.
const (
	quickAttempt   = 200 * time.Millisecond
	slowAttempt    = 2500 * time.Millisecond
	rangeAttempt   = 5 * time.Second
	longestAttempt = 20 * time.Second
)

// request is one request, repeated as it is until it is answered.
type request struct {
	subject string
	header  nats.Header
	body    []byte
	// write: it carries a Nats-Msg-Id, and an attempt without an answer leaves
	// the outcome unknown.
	write bool
	// noNote: it is a write that takes no note.
	noNote bool
	// wait is how long the server may keep the request on purpose.
	wait time.Duration
	// slow: the answer may be large or take its time.
	slow bool
	// alone: it shares no message with others.
	alone bool
	// once: it is not repeated after an attempt that may have taken effect.
	once bool
	// values is set if the write returns values that it reads, replaces or deletes.
	values bool
	// attempts is set while a write that keeps its attempts open is in progress.
	attempts *attempts
}

// failure is why an attempt failed.
type failure struct {
	err   *api.Error
	again bool // another attempt may succeed
	sent  bool // a write may have taken effect
	moved bool // the connection broke meanwhile
	// silent: it tells nothing of the cause.
	silent bool
	pause  time.Duration
	uid    string // of the store that refused
}

// do sends r until it has a definite answer or ctx ends.
func (c *Client) do(ctx context.Context, r request) (*nats.Msg, error) {
	if r.header == nil {
		r.header = nats.Header{}
	}
	act(ctx, r.header)
	trace(ctx, r.header)
	if err := addNote(ctx, &r); err != nil {
		return nil, err
	}
	if r.write && len(r.header[api.HeaderMsgID]) == 0 {
		r.header[api.HeaderMsgID] = []string{nuid.Next()}
	}
	r.slow = r.slow || len(r.body) > api.MaxRequestBytes // each early repeat would add as much to the log
	pace := c.laneOf(r)
	first, longest := pace.patience(), slowAttempt
	switch {
	case r.slow && r.subject == api.SubjectRange:
		first, longest = rangeAttempt, longestAttempt
	case r.slow:
		first, longest = slowAttempt, longestAttempt
	}
	began := time.Now()
	if held, err := pace.acquire(ctx, r); err != nil {
		return nil, withCause(err, ctx)
	} else if held {
		defer pace.release()
	}
	patience := first
	if _, bounded := ctx.Deadline(); !bounded {
		patience = min(first, c.timeout-r.wait-time.Since(began).Truncate(time.Millisecond))
	}
	if !r.slow && r.wait == 0 {
		defer func() { pace.took(time.Since(began)) }()
	}
	if r.keepsAttemptsOpen() {
		call, cancel := withDeadline(ctx, c.timeout-time.Since(began))
		defer cancel()
		ctx = call
		r.attempts = &attempts{ctx: call, outcomes: make(chan numberedOutcome)}
		r.body = bytes.Clone(r.body) // an attempt may read it after the call has ended
	}
	if r.returnsValues() {
		if err := c.awaitValueTurn(ctx); err != nil {
			return nil, err
		}
		defer c.values.Leave(fair.SenderOf(ctx), 1)
	}
	reply, f := c.attempt(ctx, r, r.wait+patience)
	if f == nil {
		return reply, nil // as nearly always, and without a deadline for all attempts
	}
	ctx, cancel := withDeadline(ctx, c.timeout-time.Since(began))
	defer cancel()
	unknown := false
	var cause *api.Error // the last one known
	r.alone = true
	for pause := newBackoff(); ; reply, f = c.attempt(ctx, r, r.wait+patience) {
		if f == nil {
			return reply, nil
		}
		unknown = unknown || f.sent
		if r.attempts != nil {
			unknown = r.attempts.mayHaveTakenEffect()
		}
		// That one server refuses the login says more than that another is not there.
		if !f.silent && (cause != errLoginEnded || f.err.Kind != api.KindUnavailable) {
			cause = f.err
		}
		switch {
		case !f.again:
			return nil, settle(r, f.err, unknown)
		case r.once && f.sent:
			return nil, expired(r, cause, unknown)
		case f.moved:
			patience = first
		case f.pause == 0, f.err.Kind == api.KindTimeout:
			patience = min(2*patience, longest)
		case f.err.Kind == api.KindOverloaded:
			pause.atLeast(overloadedPause)
			patience = min(2*patience, longest) // it may have expired in the leader's queue
		}
		if r.attempts != nil && !unknown && f.err.Kind == api.KindNoLeader {
			r.attempts.skipLast(began)
		}
		if ctx.Err() != nil || f.pause > 0 && !pause.sleepAfter(ctx, f) {
			return nil, withCause(expired(r, cause, unknown), ctx)
		}
	}
}

// settle is the error of a request that cannot be repeated any more. unknown tells that an
// earlier attempt may have taken effect.
func settle(r request, err *api.Error, unknown bool) *api.Error {
	if unknown && r.write && beforeDeduplication(r, err) {
		return expired(r, err, unknown)
	}
	return err
}

// beforeDeduplication reports whether a write may have been refused before its message id was
// looked up, so that the refusal says nothing about earlier attempts. Permissions are checked
// after the lookup, except before passwords are hashed.
func beforeDeduplication(r request, err *api.Error) bool {
	switch err.Kind {
	case api.KindUnavailable, api.KindNoSpace, api.KindLoginFailed, api.KindUnknownOperation:
		return true
	case api.KindUnauthenticated:
		// A token can expire between attempts. Without one, the state machine refuses.
		return len(r.header[api.HeaderToken]) > 0 || r.subject == api.SubjectAuthChange
	case api.KindPermissionDenied:
		return r.subject == api.SubjectAuthChange
	}
	return false
}

// expired is the error of a request whose context ended. cause is the last one that
// is known, nil where there was nothing but silence, after which nothing is certain.
func expired(r request, cause *api.Error, unknown bool) *api.Error {
	if !unknown || cause == errLoginEnded && !r.write {
		return cause
	}
	e := api.Errorf(api.KindTimeout, "no answer to %s", r.subject)
	if r.write {
		e.Message += ": it may have taken effect: read the keys that it writes before retrying"
	}
	if cause != nil {
		e.Message += " (last known cause: " + cause.Error() + ")"
	}
	return e
}

// attempt sends r once and waits for the answer.
func (c *Client) attempt(ctx context.Context, r request, patience time.Duration) (*nats.Msg, *failure) {
	if c.link.over() {
		return nil, c.transportFailure(r, nats.ErrConnectionClosed)
	}
	if len(r.body) > largeRequestBytes && r.wait == 0 {
		if f := c.awaitTurn(ctx); f != nil {
			return nil, f
		}
		defer c.endTurn(ctx)
	}
	if r.wait == 0 && patience > slowAttempt {
		defer time.AfterFunc(slowAttempt, c.link.doubt).Stop() // a server that hangs is left meanwhile
	}
	link := c.link.current()
	var reply *nats.Msg
	var err error
	if r.attempts != nil {
		reply, err = r.attempts.transmit(c, r, patience)
	} else {
		reply, err = c.transmit(ctx, r, patience)
	}
	if err != nil {
		f := c.transportFailure(r, err)
		if f.moved = link.Err() != nil || errors.Is(err, nats.ErrDisconnected); f.sent && !f.moved {
			c.link.doubt()
		}
		if f.again && !f.moved && !errors.Is(ctx.Err(), context.Canceled) {
			c.link.failover.Suspect()
		}
		return nil, f
	}
	if e := pinOf(ctx).check(uidOf(reply.Header)); e != nil && !r.write && !r.once {
		return nil, &failure{err: e, again: e.Kind.Retryable(), pause: busyPause}
	}
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		if e.Kind == api.KindUnknownOperation {
			e.Message = "a node does not support " + r.subject + ": upgrade all nodes to a version that does"
		}
		f := &failure{err: e, again: e.Kind.Retryable(), sent: e.Kind.Unknown(), pause: busyPause, uid: uidOf(reply.Header)}
		if e.Kind == api.KindNoLeader || e.Kind == api.KindUnavailable {
			f.pause = noLeaderPause
		}
		if e.Kind == api.KindNoLeader || e.Kind == api.KindTimeout {
			c.link.failover.Suspect()
		}
		return nil, f
	}
	return reply, nil
}

// transmit sends r to the node in this process, in a batch or by itself, and waits for the reply.
func (c *Client) transmit(ctx context.Context, r request, patience time.Duration) (*nats.Msg, error) {
	reply, err := c.hand(ctx, r, patience)
	if !errors.Is(err, nats.ErrNoResponders) {
		return reply, err
	}
	send := c.exchange
	switch l := c.laneOf(r); {
	case !r.batched():
	case !r.returnsResults():
		send = l.exchange
	case !r.returnsValues() && !l.smallReplies():
		send = l.exchangeForResults
	}
	return send(ctx, &nats.Msg{Subject: r.subject, Header: r.header, Data: r.body}, patience)
}

// exchange sends a message and waits for the answer, as long as the connection holds.
func (c *Client) exchange(ctx context.Context, m *nats.Msg, patience time.Duration) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	defer context.AfterFunc(c.link.current(), cancel)()
	m.Header[api.HeaderTimeout] = waitHeader(left(ctx, patience))
	c.nameSender(m)
	open := !c.nc.IsClosed()
	reply, err := c.requestMsg(ctx, m)
	if open && errors.Is(err, nats.ErrConnectionClosed) {
		return nil, nats.ErrDisconnected // it was closed meanwhile, so the message may have been sent
	}
	return reply, err
}

// transportFailure tells what an error of the NATS client means.
func (c *Client) transportFailure(r request, err error) *failure {
	var invalid *api.Error
	switch {
	case errors.As(c.prefix.err, &invalid):
		return &failure{err: invalid}
	case errors.Is(err, nats.ErrNoResponders):
		service := "a node"
		if ops.Find(r.subject).Has(ops.Fanout) {
			service = "the watch fan-out, kvorum-watch,"
		}
		e := api.Errorf(api.KindUnavailable, "nothing answers %s: check that %s is running and reachable from this NATS account", c.Subject(r.subject), service)
		if r.write {
			e = api.Errorf(api.KindNoLeader, "no leader is available for %s: wait for an election, or check that a majority of the nodes is running", c.Subject(r.subject))
		}
		return &failure{err: e, again: true, pause: noLeaderPause}
	// ErrDisconnected ends the requests that are in flight when doubt breaks the
	// connection.
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, nats.ErrTimeout), errors.Is(err, nats.ErrDisconnected):
		return &failure{err: api.Errorf(api.KindTimeout, "no answer to %s", r.subject), again: true, sent: true, silent: true}
	case errors.Is(err, nats.ErrReconnectBufExceeded), errors.Is(err, nats.ErrConnectionReconnecting):
		e := api.Errorf(api.KindUnavailable, "not connected to a NATS server: check that a node is running at the given addresses")
		if refusesLogin(c.nc.LastError()) {
			e = errLoginEnded
		}
		return &failure{err: e, again: true, pause: noLeaderPause}
	case errors.Is(err, nats.ErrMaxPayload):
		return &failure{err: api.Errorf(api.KindTooLarge, "%s has %d bytes, more than the connection's maximum payload of %d", r.subject, api.MessageBytes(r.header, r.body), c.maxPayload())}
	case errors.Is(err, nats.ErrConnectionClosed), errors.Is(err, nats.ErrConnectionDraining), errors.Is(err, nats.ErrInvalidConnection):
		return &failure{err: api.Errorf(api.KindUnavailable, "the NATS connection is closed: create a new client")}
	case errors.Is(err, nats.ErrBadSubject), errors.Is(err, nats.ErrHeadersNotSupported):
		return &failure{err: api.Errorf(api.KindBadRequest, "%s cannot be sent: %v", r.subject, err)}
	}
	return &failure{err: api.Errorf(api.KindTimeout, "%s: %v", r.subject, err), again: true, sent: true, pause: noLeaderPause}
}
