package authn

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// keysRefreshEvery is how often an issuer's keys are fetched. So it is also how long a withdrawn key can stay in use while its
	// issuer is reachable.
	keysRefreshEvery = 5 * time.Minute
	// keysRetryAfter is the pause after a failed refresh, between reads of a keys-file, and between refreshes for unknown keys.
	// Issuers throttle clients that ask too often.
	keysRetryAfter = 10 * time.Second
)

// issuerKeys is the result of a successful refresh. It is never changed.
type issuerKeys struct {
	all     []jose.JSONWebKey
	fetched time.Time // zero if the keys were never fetched
}

// keyRefresh is one attempt to fetch the keys.
type keyRefresh struct {
	keyID string // the id of the unknown key that caused the refresh, if onDemand
	// onDemand is set if a token with an unknown key caused the refresh.
	onDemand bool
	done     chan struct{}
	err      error // set before done is closed
}

// issuer keeps the keys of one issuer. Only the goroutine in run fetches and saves them.
type issuer struct {
	issuerSettings
	dir string // the directory of the saved keys
	log *slog.Logger
	due wait.Signal // notified when next is set

	mu       sync.Mutex
	keys     issuerKeys
	next     *keyRefresh // requested, but not started
	running  *keyRefresh // in progress
	last     *keyRefresh // the last finished refresh that a token caused
	demanded time.Time   // when a token last caused a refresh
	failures int64
	problem  error // the error of the last refresh
}

func newIssuer(s issuerSettings, dir string, log *slog.Logger) *issuer {
	i := &issuer{issuerSettings: s, dir: dir, log: log.With("issuer", s.Name), due: wait.NewSignal()}
	if s.KeysFile == "" {
		var err error
		if i.keys, err = i.load(); err != nil {
			i.log.Warn("cannot read the saved keys of an issuer", "error", err)
		}
	}
	return i
}

func (i *issuer) current() issuerKeys {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.keys
}

// run refreshes the keys until ctx ends.
func (i *issuer) run(ctx context.Context) {
	var logged time.Time // when a failure was last logged; zero after a success
	for {
		pause := keysRetryAfter
		switch err := i.refresh(ctx); {
		case ctx.Err() != nil:
			return
		case err == nil:
			if i.KeysFile == "" {
				pause = keysRefreshEvery
			}
			if !logged.IsZero() {
				i.log.Info("fetched the keys of an issuer again")
			}
			logged = time.Time{}
		case time.Since(logged) >= keysRefreshEvery:
			i.log.Warn("cannot fetch the keys of an issuer", "known_keys", len(i.current().all), "error", err)
			logged = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-i.due:
		case <-time.After(pause):
		}
	}
}

// refresh fetches the issuer's keys. After a failure, the known keys stay in use.
func (i *issuer) refresh(ctx context.Context) error {
	i.mu.Lock()
	r := cmp.Or(i.next, &keyRefresh{done: make(chan struct{})})
	i.running, i.next = r, nil
	before := i.keys
	i.mu.Unlock()

	all, problem := i.fetch(ctx)
	err := problem
	if errors.Is(err, errNoKeys) {
		err = nil
	}
	now := issuerKeys{all, time.Now()}

	i.mu.Lock()
	r.err, i.running = err, nil
	if r.onDemand {
		i.last = r
	}
	i.problem = problem
	if err == nil {
		i.keys = now
	} else {
		i.failures++
	}
	i.mu.Unlock()
	close(r.done)
	if err != nil {
		return err
	}
	if problem == nil && !sameKeys(before.all, all) {
		i.log.Info("loaded the keys of an issuer", "keys", len(all))
	}
	if i.KeysFile == "" {
		if err := i.save(now); err != nil {
			i.log.Warn("cannot save the keys of an issuer: after a restart, its tokens may need the issuer to be reachable", "error", err)
		}
	}
	return problem
}

// demand returns a refresh of the issuer's keys that a token with the unknown key keyID can wait for, or nil if there is none. If
// conclusive is true and that refresh succeeds without finding the key, the key does not exist.
func (i *issuer) demand(keyID string) (r *keyRefresh, conclusive bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.next != nil:
		return i.next, true
	case i.running != nil: // the issuer may have answered before it published the key
		return i.running, i.running.onDemand && i.running.keyID == keyID
	case time.Since(i.demanded) >= keysRetryAfter:
		i.next, i.demanded = &keyRefresh{keyID: keyID, onDemand: true, done: make(chan struct{})}, time.Now()
		i.due.Notify()
		return i.next, true
	}
	return i.last, i.last != nil && i.last.keyID == keyID
}
