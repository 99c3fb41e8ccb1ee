package transport

import (
	"errors"

	"github.com/kvorum/kvorum/libs/api"
)

// offlineError is the outcome of an attempt that was not sent for lack of a connection.
type offlineError struct{ cause *api.Error }

func (e offlineError) Error() string { return e.cause.Error() }

var errNotConnected = offlineError{api.Errorf(api.KindUnavailable, "not connected to a NATS server: check that a node is running at the given addresses")}

// mayBeOffline reports whether call.offline must be checked before the first attempt.
func (k *call) mayBeOffline() bool {
	c := k.conn
	return c.config.Node == nil && ((c.dialer != nil && !c.dialer.connected.Load()) || (k.request.Write && c.nc.Opts.ReconnectBufSize >= 0))
}

// offline returns the reason why no attempt can be sent now, or nil. It waits for a handshake that is in progress, but only until
// the call ends. The methods of nats.Conn would block for the whole handshake.
//
// The check keeps writes out of nats.go's reconnect buffer. From there, a write could be sent after its call has ended and the
// store has forgotten its message id.
func (k *call) offline() error {
	c := k.conn
	if c.config.Node != nil || c.Over() || (!k.request.Write && c.nc.Opts.ReconnectBufSize >= 0) {
		return nil
	}
	if c.dialer == nil || c.dialer.connected.Load() {
		return c.checkConnection()
	}
	result := make(chan error, 1)
	go func() { result <- c.checkConnection() }()
	ctx, cancel := k.deadline.bound(k.ctx)
	defer cancel()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return errNotConnected
	}
}

func (c *Conn) checkConnection() error {
	if c.nc.IsReconnecting() {
		cause := c.whyOffline()
		if cause == ErrLoginEnded {
			c.loginRefused.Store(true)
		}
		return offlineError{cause}
	}
	if c.loginRefused.Load() {
		c.loginRefused.Store(false)
	}
	if c.dialer != nil {
		c.dialer.connected.Store(true)
		c.dialer.refused.Store(false) // the caller may have replaced the reconnect handler that normally resets this flag
	}
	return nil
}

// StillOffline returns why there is no connection, if Connect has returned without one. It returns nil otherwise.
func (c *Conn) StillOffline() error {
	switch {
	case !c.startedOffline || c.dialer == nil:
		return nil
	case c.dialer.refused.Load():
		return nil // the request waits for a server that accepts the login
	case c.dialer.current() == nil: // no server has accepted a socket yet, and nats.go holds its lock while it dials
		return errNotConnected.cause
	}
	if offline, ok := errors.AsType[offlineError](c.checkConnection()); ok {
		return offline.cause
	}
	return nil
}

// LoginRefused reports whether a server has refused the login since a call last found a connection. It never blocks.
func (c *Conn) LoginRefused() bool { return c.loginRefused.Load() }

func (c *Conn) whyOffline() *api.Error {
	switch err := c.nc.LastError(); {
	case refusesLogin(err), err == nil && c.dialer != nil && c.dialer.refused.Load():
		return ErrLoginEnded
	case err != nil && errProtected(err) != nil:
		return api.Errorf(api.KindUnavailable, "not connected to a NATS server: %s", errProtected(err).Message)
	case err != nil && deferredLogin(err) != "":
		return api.Errorf(api.KindUnavailable, "not connected to a NATS server: %s", deferredLogin(err))
	case err != nil && tlsAdvice(err) != "":
		return api.Errorf(api.KindUnavailable, "not connected to a NATS server: %s", tlsAdvice(err))
	}
	return errNotConnected.cause
}
