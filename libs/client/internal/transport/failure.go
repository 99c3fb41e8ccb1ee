package transport

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// failure is why an attempt failed.
type failure struct {
	err     *api.Error
	again   bool // another attempt may succeed
	sent    bool // a write may have taken effect
	silent  bool // the connection broke or the call ended, which tells nothing of the cause
	suspect bool // the node may be partitioned
}

// failureOf returns nil if an attempt has succeeded.
func (c *Conn) failureOf(r *Request, o outcome) *failure {
	if o.err != nil {
		return c.transportFailure(r, o.err)
	}
	if r.Store != nil {
		if e := r.Store(o.reply.Header.Get(api.HeaderClusterUID)); e != nil && !r.Write && !r.Once {
			return &failure{err: e, again: e.Kind.Retryable()}
		}
	}
	e := api.ParseError(o.reply.Header, o.reply.Data)
	if e == nil {
		return nil
	}
	if e.Kind == api.KindUnknownOperation {
		e.Message = "a node does not support " + r.Subject + ": upgrade all nodes to a version that does"
	}
	return &failure{err: e, again: e.Kind.Retryable(), sent: e.Kind.Unknown(), suspect: e.Kind == api.KindNoLeader || e.Kind == api.KindTimeout}
}

// transportFailure classifies an error of the NATS client.
func (c *Conn) transportFailure(r *Request, err error) *failure {
	var invalid *api.Error
	var offline offlineError
	switch {
	case errors.As(c.config.Prefix.Err, &invalid):
		return &failure{err: invalid}
	case errors.Is(err, nats.ErrNoResponders):
		service := "a node"
		if ops.Find(r.Subject).Has(ops.Fanout) {
			service = "the watch fan-out, kvorum-watch,"
		}
		e := api.Errorf(api.KindUnavailable, "nothing answers %s: check that %s is running and reachable from this NATS account", c.config.Prefix.Text+r.Subject, service)
		if r.Write {
			e = api.Errorf(api.KindNoLeader, "no leader is available for %s: wait for an election, or check that a majority of the nodes is running and reachable from this NATS account", c.config.Prefix.Text+r.Subject)
		}
		return &failure{err: e, again: true, suspect: true}
	// ErrDisconnected is what requests in flight get when the client itself forces a reconnect (see link).
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, nats.ErrTimeout), errors.Is(err, nats.ErrDisconnected):
		return &failure{err: api.Errorf(api.KindTimeout, "no answer to %s", r.Subject), again: true, sent: true, silent: true}
	case errors.Is(err, nats.ErrReconnectBufExceeded), errors.Is(err, nats.ErrConnectionReconnecting),
		errors.Is(err, nats.ErrHeadersNotSupported) && c.nc.MaxPayload() == 0: // no server has greeted the client yet
		return &failure{err: c.whyOffline(), again: true, suspect: true}
	case errors.As(err, &offline):
		return &failure{err: offline.cause, again: true, suspect: true}
	case err == errBacklog:
		return &failure{err: api.Errorf(api.KindOverloaded, "%s was not sent: %v", r.Subject, err), again: true}
	case errors.Is(err, nats.ErrMaxPayload):
		return &failure{err: api.Errorf(api.KindTooLarge, "%s has %d bytes, more than the connection's maximum payload of %d", r.Subject, api.MessageBytes(r.Header, r.Body), c.maxPayload())}
	case errors.Is(err, nats.ErrConnectionClosed), errors.Is(err, nats.ErrConnectionDraining), errors.Is(err, nats.ErrInvalidConnection):
		return &failure{err: api.Errorf(api.KindUnavailable, "the NATS connection is closed: create a new client")}
	case errors.Is(err, nats.ErrBadSubject), errors.Is(err, nats.ErrHeadersNotSupported):
		return &failure{err: api.Errorf(api.KindBadRequest, "%s cannot be sent: %v", r.Subject, err)}
	}
	return &failure{err: api.Errorf(api.KindTimeout, "%s: %v", r.Subject, err), again: true, sent: true, suspect: true}
}

// settle returns the final error of a request that was refused with err. unknown means that an earlier attempt may have taken
// effect. If the refusal does not rule out that a write has taken effect, the error becomes a timeout.
func settle(r *Request, err *api.Error, unknown bool) *api.Error {
	if unknown && r.Write && beforeDeduplication(r, err) {
		return expired(r, err, unknown)
	}
	return err
}

// beforeDeduplication reports whether the server may have refused a write before it looked up the write's message id. Such a
// refusal says nothing about whether earlier attempts took effect. Permissions are normally checked after that lookup. The
// exception is a change of users, whose permissions are checked before its passwords are hashed.
func beforeDeduplication(r *Request, err *api.Error) bool {
	switch err.Kind {
	case api.KindUnavailable, api.KindNoSpace, api.KindLoginFailed, api.KindUnknownOperation:
		return true
	case api.KindUnauthenticated:
		// A token can expire between attempts, and is checked before the message id is looked up. A request without a token is
		// refused after that lookup, unless it is a change of users, which may have passwords to hash.
		return len(r.Header[api.HeaderToken]) > 0 || r.Subject == api.SubjectAuthChange
	case api.KindPermissionDenied:
		return r.Subject == api.SubjectAuthChange
	}
	return false
}

// expired returns the error of a request whose time has run out. unknown means that an attempt may have taken effect. cause is
// the last known cause of failure. It is nil if no attempt got any response, and unknown is then true.
func expired(r *Request, cause *api.Error, unknown bool) *api.Error {
	if !unknown || (cause == ErrLoginEnded && !r.Write) {
		return cause
	}
	e := api.Errorf(api.KindTimeout, "no answer to %s", r.Subject)
	if r.Write {
		e.Message += ": it may have taken effect: read the keys that it writes before retrying"
	}
	if cause != nil {
		e.Message += " (last known cause: " + cause.Error() + ")"
	}
	return e
}
