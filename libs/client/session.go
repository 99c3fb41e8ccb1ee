package client

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// DefaultSessionTTL is the time to live of a session's lease where none is
// given: how long what it holds stays held after its process died.
const DefaultSessionTTL = 10 * time.Second

// A session is renewed when a third of its time has passed, so that two more
// renewals can fail.
const renewAfter = 3

// glance is how often the clock is looked at. Timers stand still while the machine is
// suspended: this soon after it goes on a session knows that its time has passed.
const glance = 250 * time.Millisecond

var started = time.Now()

// awake is Go's monotonic clock, which may stand still while the machine is suspended.
func awake() time.Duration { return time.Since(started) }

// errSessionClosed ends a session whose user closed it.
var errSessionClosed = api.Errorf(api.KindUnavailable, "the session was closed")

// errStoreReplaced ends a session when another store answers. A restored store may have the session's lease, but not the holder of
// a lock for which the session would queue.
var errStoreReplaced = api.Errorf(api.KindLeaseNotFound, "the store was restored or set up anew, so the session has ended")

// Session is a lease that keeps itself alive, and what it holds: keys that are
// put WithLease, locks, leaderships.
//
// It is lost when the server says that the lease is over, or when TTL has passed
// since the last renewal that was answered was sent. The clock for that cannot be
// set and, on Linux, goes on while the machine is suspended. The server counts from
// later and only ever longer, so the session is lost here before anybody else can
// have what it held. What no clock can help with is a process that is stopped, with
// its whole machine perhaps, between looking at the clock and writing: for that
// compare the fence, with LockHeld.
//
// It is also lost when another store answers, after a restore: see ClusterUID.
//
// A lost session stays lost: make a new one. It has two goroutines, and one for each renewal and
// each name that it holds or leaves, which all end with it; a session ends with
// Close, with its Client, or when it is lost.
type Session struct {
	lease  int64
	ttl    time.Duration
	client *Client
	renew  func(ctx context.Context) error
	closed <-chan struct{} // with the client
	clock  func() time.Duration
	store  pin // that granted the lease; a reply from another one ends the session

	ctx    context.Context // ends with the session; its cause says why
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup

	mu     sync.Mutex
	until  time.Duration // what is certain, by clock
	places map[string]*place
}

// SessionOption configures a Session.
type SessionOption func(*sessionConfig)

type sessionConfig struct{ ttl time.Duration }

// SessionTTL is the time to live of the session's lease, instead of
// DefaultSessionTTL. Short ones notice a death soon, and lose the session when
// the cluster needs longer than that to choose a leader.
func SessionTTL(d time.Duration) SessionOption { return func(c *sessionConfig) { c.ttl = d } }

// NewSession grants a lease and keeps it alive. ctx bounds the call, not the
// session.
func (c *Client) NewSession(ctx context.Context, opts ...SessionOption) (*Session, error) {
	cfg := sessionConfig{ttl: DefaultSessionTTL}
	for _, o := range opts {
		o(&cfg)
	}
	ctx, cancel := c.conn.Bound(ctx)
	defer cancel()
	for {
		sent := uptime()
		var lease Lease
		var uid string
		err := c.acrossLogin(ctx, func() (err error) {
			lease, uid, err = c.grantLease(ctx, cfg.ttl)
			return err
		})
		if err != nil {
			return nil, err
		}
		s := newSession(c, lease, uptime, sent)
		s.closed = c.conn.Closed()
		s.renew = s.keepAlive
		s.store.learn(uid)
		// The grant counts from its first attempt, which may be long ago.
		if s.Err() == nil {
			s.tasks.Go(s.run)
			s.tasks.Go(s.look)
			return s, nil
		}
		if ctx.Err() != nil {
			return nil, transport.WithCause(api.Errorf(api.KindTimeout, "the lease was granted too late to be kept alive"), ctx)
		}
	}
}

func newSession(c *Client, l Lease, clock func() time.Duration, sent time.Duration) *Session {
	s := &Session{client: c, lease: l.ID, ttl: l.TTL, clock: clock, until: sent + l.TTL, places: map[string]*place{}}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.store.replaced = func() { s.cancel(errStoreReplaced) }
	return s
}

// keepAlive renews the lease; ErrLeaseNotFound if it is over.
func (s *Session) keepAlive(ctx context.Context) error {
	var resp kvpb.LeaseKeepAliveResponse
	err := s.client.Call(s.store.in(ctx), api.SubjectLeaseKeepAlive, &kvpb.LeaseKeepAliveRequest{Ids: []int64{s.lease}}, &resp)
	if err = cmp.Or(context.Cause(s.ctx), err); err != nil { // a renewal in another store does not count
		return err
	}
	if len(resp.GetLeases()) != 1 {
		return api.Errorf(api.KindInternal, "the keep-alive reply does not contain exactly one lease")
	}
	return leaseError(resp.GetLeases()[0])
}

// ClusterUID identifies the store that granted the session's lease. It is empty until a server has told it,
// which a new cluster does shortly after its start.
//
// If a new session has another UID than the previous one, the store was restored or set up anew. It may not
// know the holder of a lock, which can keep working until its lease would have expired. So let one time to
// live pass before you queue again, as RunWhileLeader does.
func (s *Session) ClusterUID() string { return s.store.known() }

// Lease is the id of the session's lease, for WithLease.
func (s *Session) Lease() int64 { return s.lease }

// Done is closed when the session is lost or closed.
func (s *Session) Done() <-chan struct{} { return s.ctx.Done() }

// Err is nil while the session is certain to live: it looks at the clock itself.
// Then ErrLeaseNotFound if the session was lost, ErrUnavailable if it was closed.
func (s *Session) Err() error {
	if s.ctx.Err() == nil && s.Left() <= 0 {
		err := api.Errorf(api.KindLeaseNotFound, "the session's lease could not be renewed for %v: another session may now hold its locks", s.ttl)
		if s.client != nil && s.client.conn.LoginRefused() {
			err.Message += " (" + transport.ErrLoginEnded.Message + ")"
		}
		s.cancel(err)
	}
	return context.Cause(s.ctx)
}

// Context is a context that ends with ctx or with the session, whose Err is its
// cause then.
func (s *Session) Context(ctx context.Context) (context.Context, context.CancelFunc) {
	return joined(ctx, s.ctx)
}

// joined is a context of ctx that ends with other as well, for other's cause.
func joined(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}

// Close ends the session and revokes its lease, so that what it held is free at
// once. When it cannot be revoked before ctx ends, it runs out.
func (s *Session) Close(ctx context.Context) error {
	s.mu.Lock() // so that no task is started any more
	s.cancel(errSessionClosed)
	s.mu.Unlock()
	s.tasks.Wait()
	_, err := s.client.RevokeLease(ctx, s.lease)
	if api.KindOf(err) == api.KindLeaseNotFound {
		return nil
	}
	return err
}

// Left is how long the session is certain to live if no renewal succeeds any more.
// Who needs time to stop begins before it is over.
func (s *Session) Left() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.until - s.clock()
}

// renewed: a renewal that was sent at a time was answered.
func (s *Session) renewed(sent time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = max(s.until, sent+s.ttl) // answers may come out of order
}

// task runs f beside the session, which waits for it when it is closed; false if
// the session is over. f must end when s.ctx does.
func (s *Session) task(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.tasks.Go(f)
	return true
}

// run starts renewals until the session is over. It does not wait for their answers: on a slow
// cluster they overlap, and a late one still saves the session.
func (s *Session) run() {
	period := s.ttl / renewAfter
	for next := s.clock() + s.Left() + period - s.ttl; s.sleep(next); {
		next = s.clock() + period
		due := next
		s.task(func() { s.renewBefore(due) })
	}
}

// renewBefore renews the lease once. After an error it starts over, until the next renewal is due.
func (s *Session) renewBefore(next time.Duration) {
	for pause := newBackoff(); ; {
		sent := s.clock()
		ctx, cancel := context.WithTimeout(s.ctx, s.ttl)
		err := s.renew(ctx)
		cancel()
		switch {
		case err == nil:
			s.renewed(sent)
			return
		case api.KindOf(err) == api.KindLeaseNotFound:
			s.cancel(err)
			return
		case !pause.sleep(s.ctx, s.ttl/10) || s.clock() >= next:
			return
		}
	}
}

// sleep waits until a time; false if the session is over before.
func (s *Session) sleep(until time.Duration) bool {
	for s.Err() == nil {
		pause := until - s.clock()
		if pause <= 0 {
			return true
		}
		select {
		case <-s.ctx.Done():
		case <-s.closed:
			s.cancel(api.Errorf(api.KindUnavailable, "the client or its NATS connection was closed"))
		case <-time.After(min(pause, glance)):
		}
	}
	return false
}

// look ends the session when its time has passed, whatever run waits for.
func (s *Session) look() {
	for s.Err() == nil {
		wait.Sleep(s.ctx, min(s.Left(), glance))
	}
}
