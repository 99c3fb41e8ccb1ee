package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/objstore"
	"github.com/kvorum/kvorum/internal/wait"
)

const (
	// RenewEveryMax is the default and the maximum of Store.RenewEvery.
	RenewEveryMax = 10 * time.Second
	// lockPeriods is how many renewals a writer must miss before another takes over.
	lockPeriods = 3

	lockName     = "writer.lock"
	lockBytesMax = 1024
	lockPollMin  = 10 * time.Millisecond
)

// lease is the content of the lock object. Its holder keeps changing it; no clocks are compared.
type lease struct {
	Owner     string `json:"owner"`
	Renewals  int64  `json:"renewals"`
	TTLMillis int64  `json:"ttl_millis"`
}

// Lock implements objstore.Store. If the last writer did not release the lock, it waits for that to
// be renewed or to expire. A writer that was paused may not notice in time that it has lost the
// lock: only Create keeps it from overwriting.
func (s *Store) Lock(ctx context.Context) (objstore.Lock, error) {
	expired, err := s.awaitExpiry(ctx)
	if err != nil {
		return nil, err
	}
	l := &lock{store: s, done: make(chan struct{}), lease: lease{Owner: rand.Text(), TTLMillis: (lockPeriods * s.RenewEvery).Milliseconds()}}
	if err := l.write(ctx, expired); errors.Is(err, fs.ErrExist) {
		return nil, s.errLocked()
	} else if err != nil {
		return nil, err
	}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	go l.renew(ctx)
	return l, nil
}

func (s *Store) errLocked() error { return fmt.Errorf("%s: %w", s.Path(""), objstore.ErrLocked) }

// awaitExpiry returns once the lock is free, and reports whether its object still exists.
func (s *Store) awaitExpiry(ctx context.Context) (exists bool, err error) {
	first, err := s.readLease(ctx)
	if err != nil || first == nil {
		return false, err
	}
	ttl := time.Duration(min(max(first.TTLMillis, 0), (lockPeriods*RenewEveryMax).Milliseconds())) * time.Millisecond
	s.Log.Info("the backup is locked: waiting to see whether its writer is still running", "for", ttl)
	for deadline := time.Now().Add(ttl); time.Now().Before(deadline); {
		if !wait.Sleep(ctx, max(ttl/30, lockPollMin)) {
			return false, ctx.Err()
		}
		if now, err := s.readLease(ctx); err != nil || now == nil {
			return false, err
		} else if *now != *first {
			return false, s.errLocked()
		}
	}
	return true, nil
}

// readLease returns nil if there is no lock object, and the zero lease if that is malformed.
func (s *Store) readLease(ctx context.Context) (*lease, error) {
	body, err := s.Open(ctx, lockName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, lockBytesMax))
	l := &lease{}
	if json.Unmarshal(data, l) != nil {
		*l = lease{}
	}
	return l, err
}

type lock struct {
	store *Store
	lease lease
	lost  atomic.Bool
	stop  context.CancelFunc
	done  chan struct{}
}

func (l *lock) write(ctx context.Context, replace bool) (err error) {
	l.lease.Renewals++
	u := l.store.newUpload(ctx, lockName)
	defer u.Abandon()
	u.replaces = replace
	if u.filling, err = json.Marshal(l.lease); err != nil {
		return err
	}
	return u.Commit()
}

func (l *lock) renew(ctx context.Context) {
	defer close(l.done)
	for range wait.Every(ctx, l.store.RenewEvery) {
		now, err := l.store.readLease(ctx)
		if err == nil && now != nil && now.Owner != l.lease.Owner {
			l.lost.Store(true)
			return
		} else if err == nil {
			err = l.write(ctx, now != nil)
		}
		if err != nil && ctx.Err() == nil {
			l.store.Log.Warn("cannot renew the lock of the backup", "error", err)
		}
	}
}

func (l *lock) Err() error {
	if l.lost.Load() {
		return l.store.errLocked()
	}
	return nil
}

// Release removes the lock object. If that fails, the next writer waits until it expires.
func (l *lock) Release() {
	l.stop()
	<-l.done
	ctx, cancel := cleanupContext(context.Background())
	defer cancel()
	if now, err := l.store.readLease(ctx); err == nil && cmp.Or(now, &lease{}).Owner == l.lease.Owner {
		_ = l.store.Remove(ctx, lockName)
	}
}
