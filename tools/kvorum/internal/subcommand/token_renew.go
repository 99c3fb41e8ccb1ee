package subcommand

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// tokenPauseMin is the shortest time between two runs of the --token-command.
	tokenPauseMin = time.Second
	// tokenPauseMax bounds the backoff while the --token-command gives no valid token.
	tokenPauseMax = 15 * time.Second
	// tokenFreshFor is how long after a run of the --token-command a login does not trigger another run.
	tokenFreshFor = 2 * time.Second
)

// tokenFromCommand runs a shell command that prints a token, and returns once it has the first token. Until Close, it reruns the
// command in the background to renew the token.
func tokenFromCommand(ctx context.Context, command string, env []string, logf tokenLogf) (*TokenSource, error) {
	return renewingToken(ctx, func(ctx context.Context) ([]byte, error) { return runTokenCommand(ctx, command, env) }, logf)
}

func renewingToken(ctx context.Context, produce func(context.Context) ([]byte, error), logf tokenLogf) (*TokenSource, error) {
	login := wait.NewSignal()
	s := &TokenSource{origin: "--token-command", advice: "the command has not printed a newer one", logf: logf, refresh: login.Notify}
	renew := func(ctx context.Context) error {
		raw, err := produce(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.origin, err)
		}
		if t, err := parseToken(raw); err == nil && t.expiry.IsZero() && !s.get().expiry.IsZero() { // for example, jq prints null for a missing token
			return fmt.Errorf("%s: the command's output is no longer a JWT with an expiry time", s.origin)
		}
		return s.set(raw)
	}
	if err := renew(ctx); err != nil {
		return nil, err
	}
	// Keep renewing after ctx has ended, because releasing a lock after an interrupt still needs a token.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { s.keepFresh(ctx, renew, login) })
	s.stop = func() { cancel(); wg.Wait() }
	return s, nil
}

// keepFresh renews the token whenever half of its remaining time has passed, so that a failure leaves time for more attempts.
func (s *TokenSource) keepFresh(ctx context.Context, renew func(context.Context) error, login wait.Signal) {
	for backoff, failed := tokenPauseMin, false; ; {
		switch t := s.get(); {
		case t.expired():
			wait.Sleep(ctx, backoff)
			backoff = min(2*backoff, tokenPauseMax)
		case t.expiry.IsZero():
			awaitNeed(ctx, nil, login)
		default:
			backoff = tokenPauseMin
			awaitNeed(ctx, time.After(max(time.Until(t.expiry)/2, tokenPauseMin)), login)
		}
		if ctx.Err() != nil {
			return
		}
		err := renew(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			s.logf("cannot renew the token, and will try again: %v", err)
		}
		failed = err != nil
	}
}

// awaitNeed waits until a renewal is due, or the client logs in again. A new login can mean that the server has refused the token
// earlier than expected: the token's expiry is unknown here, a clock is wrong, or the token's signing key was withdrawn.
func awaitNeed(ctx context.Context, due <-chan time.Time, login wait.Signal) {
	for began := time.Now(); ; {
		select {
		case <-ctx.Done():
		case <-due:
		case <-login:
			if time.Since(began) < tokenFreshFor {
				continue
			}
		}
		return
	}
}
