package processcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
)

// This file keeps a key in the store on a lease, such as the address of a service while its health check passes.

// revokeTimeout bounds the revocation of the lease. If that fails, the lease expires by itself.
const revokeTimeout = 3 * time.Second

// errKeyTaken means that the key has another client's value, which was written after this registration's.
var errKeyTaken = errors.New("another client has overwritten the key; it is registered again once that value is deleted")

// registrationConfig is a registration.
type registrationConfig struct {
	Key           string
	Value         []byte
	TTL, Interval time.Duration
	Check         hook.Command
	Logf          func(format string, args ...any)
	// LoginTimeout is how long the cluster may refuse the login before keepRegistration fails; 0 is for ever.
	LoginTimeout time.Duration
}

// registration is a key on a lease of its own. It is not safe for concurrent use.
type registration struct {
	Key string
	TTL time.Duration

	client  *client.Client
	session *client.Session
	lease   int64 // the lease that the key had when it was last seen; 0 before the first registration
	written int64 // the key's mod revision at that time
}

// keepRegistration checks and repairs the registered key at every interval until ctx ends, and then removes the key. The first
// registration replaces an existing key, which a crashed predecessor may have left. Later registrations do not replace a value that
// another client has written since, so that two processes with the same key do not keep overwriting each other. They do replace an
// older value that a restore of the store has brought back. It fails only if the first registration is refused, or after
// LoginTimeout. It logs all other errors and retries.
func keepRegistration(ctx context.Context, c *client.Client, config registrationConfig) error {
	r := &registration{Key: config.Key, TTL: config.TTL}
	defer r.Release(ctx)
	var logged string
	enter := func(state, message string) {
		if state != logged {
			logged = state
			config.Logf("%q %s", r.Key, message)
		}
	}
	for accepted := time.Now(); ; {
		var err error
		unhealthy := config.Check.Run(ctx)
		if unhealthy != nil {
			r.Release(ctx)
		} else {
			err = r.Ensure(ctx, c, config.Value)
		}
		if !errors.Is(err, client.ErrUnauthenticated) {
			accepted = time.Now()
		} else if config.LoginTimeout > 0 && time.Since(accepted) > config.LoginTimeout {
			return err
		}
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return nil
		case unhealthy != nil:
			enter("unhealthy", fmt.Sprintf("is not registered: %v", unhealthy))
		case err == nil:
			enter("registered", "is registered")
		case r.lease == 0 && !kind.Retryable() && kind != api.KindLeaseNotFound && kind != api.KindCompareFailed:
			return err
		default:
			enter("failing "+string(kind), fmt.Sprintf("cannot be registered: %v", err))
		}
		if !wait.Sleep(ctx, config.Interval) {
			return nil
		}
	}
}

// Ensure makes the key have a value, with the rules of keepRegistration. The lease is renewed until Release. c may differ from call
// to call.
func (r *registration) Ensure(ctx context.Context, c *client.Client, value []byte) (err error) {
	r.client = c
	if r.session == nil || r.session.Err() != nil { // a lost session is simply replaced, and its lease expires
		if r.session, err = r.client.NewSession(ctx, client.SessionTTL(r.TTL)); err != nil {
			return err
		}
	}
	lease := r.session.Lease()
	kv, err := r.client.Get(ctx, r.Key)
	switch {
	case errors.Is(err, client.ErrNotFound):
	case err != nil:
		return err
	case kv.Lease == lease && bytes.Equal(kv.Value, value):
		r.lease, r.written = lease, kv.ModRevision
		return nil
	case r.lease != 0 && kv.ModRevision > r.written && kv.Lease != r.lease && kv.Lease != lease:
		return errKeyTaken
	}
	res, err := r.client.Put(ctx, r.Key, value, client.WithLease(lease), client.IfRevision(kv.ModRevision))
	if err == nil {
		r.lease, r.written = lease, res.Revision
	} else if errors.Is(err, client.ErrLeaseNotFound) {
		r.Release(ctx)
	}
	return err
}

// Release removes the key, unless somebody else has overwritten it.
func (r *registration) Release(ctx context.Context) {
	if r.session == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), revokeTimeout)
	defer cancel()
	if r.lease != 0 && r.lease != r.session.Lease() { // the lease of a lost session may still hold the key
		_, _ = r.client.RevokeLease(ctx, r.lease)
	}
	_ = r.session.Close(ctx)
	r.session = nil
}
