package transport

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// secondIdle is how long an unused second connection stays open.
const secondIdle = time.Minute

// secondConn is an additional connection for lease renewals, so that they need not wait behind large messages on the main
// connection.
type secondConn struct {
	mu      sync.Mutex
	nc      *nats.Conn
	idle    *time.Timer
	retryAt time.Time // no attempt to connect is made before this time
}

// bypass sends a lease renewal on the second connection (see secondConn) if other data delays the main connection. It returns how
// long to wait before calling bypass again.
func (s *supervisor) bypass() time.Duration {
	switch {
	case s.request.Subject != api.SubjectLeaseKeepAlive || s.aside || s.pong == nil:
		return retry.Never
	case s.conn.BusyTime() == s.busy:
		return checkEvery
	}
	s.aside = true
	r := s.copyRequest()
	s.mu.Lock()
	ctx, cancel := s.attemptContext()
	s.mu.Unlock()
	go func() {
		defer cancel()
		if nc := s.conn.second.open(s.conn); nc != nil {
			reply, err := s.conn.requestOn(ctx, nc, r.message())
			s.report(outcome{reply: reply, err: err})
		}
	}()
	return retry.Never
}

// open returns a second connection to the server of the main connection, or nil. The second connection is closed when the main
// connection breaks.
func (s *secondConn) open(c *Conn) *nats.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nc != nil && s.nc.IsConnected() && s.idle.Reset(secondIdle) {
		return s.nc
	}
	first, address := c.Current(), c.nc.ConnectedUrl()
	if address == "" || time.Now().Before(s.retryAt) {
		return nil
	}
	nc, err := c.visit(address)
	if err != nil {
		s.retryAt = time.Now().Add(retry.BusyPause)
		return nil
	}
	used, cancel := context.WithCancel(first)
	context.AfterFunc(used, nc.Close)
	s.nc, s.idle = nc, time.AfterFunc(secondIdle, cancel)
	return nc
}
