package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const ttl = 9 * time.Second

var errSilence = api.Errorf(api.KindTimeout, "no answer")

// inSession runs a session in virtual time. renew is asked for every attempt,
// with the time since the session began.
func inSession(t *testing.T, renew func(at time.Duration) error, test func(s *Session, began time.Time)) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := newSession(nil, Lease{ID: 1, TTL: ttl}, func() time.Duration { return time.Since(began) }, 0)
		s.renew = func(ctx context.Context) error {
			at := time.Since(began)
			err := renew(at)
			if err == error(errSilence) {
				wait.Sleep(ctx, retry.Quick)
			}
			return err
		}
		s.tasks.Go(s.run)
		s.tasks.Go(s.look)
		test(s, began)
		s.cancel(errSessionClosed)
		s.tasks.Wait()
	})
}

func TestSessionStaysAlive(t *testing.T) {
	var mu sync.Mutex
	var times []time.Duration
	renew := func(at time.Duration) error {
		mu.Lock()
		defer mu.Unlock()
		times = append(times, at)
		return nil
	}
	inSession(t, renew, func(s *Session, _ time.Time) {
		time.Sleep(10*ttl + time.Second)
		mu.Lock()
		defer mu.Unlock()
		if s.Err() != nil || len(times) != 30 || times[0] != ttl/3 || times[29] != 10*ttl {
			t.Fatalf("%v, renewed at %v", s.Err(), times)
		}
	})
}

// TestSessionEndsWithItsTime: it ends TTL after the last renewal that was
// answered was sent, not after it was answered, and not a moment later.
func TestSessionEndsWithItsTime(t *testing.T) {
	renew := func(at time.Duration) error {
		if at > ttl {
			return errSilence
		}
		time.Sleep(time.Second) // the answer takes its time
		return nil
	}
	inSession(t, renew, func(s *Session, began time.Time) {
		<-s.Done()
		if lived := time.Since(began); lived != 2*ttl || !errors.Is(s.Err(), ErrLeaseNotFound) {
			t.Fatalf("lived %v: %v", lived, s.Err())
		}
	})
}

// TestSessionLooksAtTheClock: nothing has to run for the session to be over.
func TestSessionLooksAtTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := newSession(nil, Lease{TTL: ttl}, func() time.Duration { return time.Since(began) }, 0)
		ctx, cancel := s.Context(context.Background())
		defer cancel()
		time.Sleep(ttl - 1)
		if err := s.Err(); err != nil {
			t.Fatalf("lost too early: %v", err)
		}
		time.Sleep(time.Nanosecond)
		if err := s.Err(); !errors.Is(err, ErrLeaseNotFound) {
			t.Fatalf("%v", err)
		}
		<-ctx.Done()
		if !errors.Is(context.Cause(ctx), ErrLeaseNotFound) {
			t.Fatalf("%v", context.Cause(ctx))
		}
	})
}

// TestSessionCountsSuspendedTime: the machine sleeps while timers stand still and a
// renewal is under way. The session is renewed in time after a short sleep, and known
// to be over at once after a long one.
func TestSessionCountsSuspendedTime(t *testing.T) {
	for _, c := range []struct {
		asleep time.Duration
		lost   bool
	}{{ttl - 2*glance, false}, {ttl, true}, {time.Hour, true}} {
		synctest.Test(t, func(t *testing.T) {
			began, asleep := time.Now(), atomic.Int64{}
			clock := func() time.Duration { return time.Since(began) + time.Duration(asleep.Load()) }
			s := newSession(nil, Lease{ID: 1, TTL: ttl}, clock, 0)
			s.renew = func(context.Context) error {
				if c.lost {
					<-s.Done()
				}
				return s.Err()
			}
			s.tasks.Go(s.run)
			s.tasks.Go(s.look)
			asleep.Store(int64(c.asleep))
			time.Sleep(2 * glance)
			if over := s.ctx.Err() != nil; over != c.lost {
				t.Errorf("asleep for %v: over %v", c.asleep, over)
			}
			s.cancel(errSessionClosed)
			s.tasks.Wait()
		})
	}
}

func TestSessionIsToldThatItIsOver(t *testing.T) {
	renew := func(at time.Duration) error {
		if at < ttl {
			return nil
		}
		return api.Errorf(api.KindLeaseNotFound, "it was revoked")
	}
	inSession(t, renew, func(s *Session, began time.Time) {
		<-s.Done()
		if time.Since(began) != ttl || !errors.Is(s.Err(), ErrLeaseNotFound) {
			t.Fatalf("%v after %v", s.Err(), time.Since(began))
		}
	})
}

// TestSessionRidesOutAnElection: for half the time there is no answer, in every
// form that this takes.
func TestSessionRidesOutAnElection(t *testing.T) {
	failures := []error{errSilence, api.Errorf(api.KindNoLeader, ""), api.Errorf(api.KindUnavailable, ""), api.Errorf(api.KindOverloaded, "")}
	var n atomic.Int64
	renew := func(at time.Duration) error {
		if at%ttl < ttl/2 {
			return failures[int(n.Add(1))%len(failures)]
		}
		return nil
	}
	inSession(t, renew, func(s *Session, _ time.Time) {
		time.Sleep(20 * ttl)
		if s.Err() != nil || n.Load() < 20 {
			t.Fatalf("%v, %d failures", s.Err(), n.Load())
		}
	})
}

// TestSessionSurvivesSlowAnswers: every answer takes longer than the time between two renewals.
func TestSessionSurvivesSlowAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const answerTime = ttl / 2
		began := time.Now()
		s := newSession(nil, Lease{ID: 1, TTL: ttl}, func() time.Duration { return time.Since(began) }, 0)
		s.renew = func(ctx context.Context) error {
			if !wait.Sleep(ctx, answerTime) {
				return errSilence
			}
			return nil
		}
		s.tasks.Go(s.run)
		time.Sleep(10 * ttl)
		if err := s.Err(); err != nil {
			t.Error(err)
		}
		s.cancel(errSessionClosed)
		s.tasks.Wait()
	})
}

func TestSessionEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed, end := context.WithCancel(context.Background())
		s := newSession(nil, Lease{TTL: ttl}, func() time.Duration { return 0 }, 0)
		s.closed = closed.Done()
		s.tasks.Go(s.run)
		end()
		s.tasks.Wait()
		if !errors.Is(s.Err(), ErrUnavailable) {
			t.Fatalf("%v", s.Err())
		}
	})
}

// TestHeldNeedsAFence: a mutex that was never locked compares to nothing, and
// not to "nobody holds it".
func TestHeldNeedsAFence(t *testing.T) {
	m := NewMutex(newSession(nil, Lease{TTL: ttl}, uptime, uptime()), "/l")
	if c := m.Held().compare; c.Number != -1 || string(c.Key) != "/l" {
		t.Fatalf("%v", c)
	}
	if !errors.Is(m.Err(), ErrNotHeld) || !errors.Is(m.Unlock(t.Context()), ErrNotHeld) {
		t.Fatal("held")
	}
	<-m.Done()
	ctx, cancel := m.Context(t.Context())
	defer cancel()
	if !errors.Is(context.Cause(ctx), ErrNotHeld) {
		t.Fatalf("%v", context.Cause(ctx))
	}
}
