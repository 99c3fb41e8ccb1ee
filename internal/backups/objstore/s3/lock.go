package s3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Release 0.4.0 keeps rewriting a lock object while it writes a backup. Later releases only read it.
const (
	lockName     = "writer.lock"
	lockBytesMax = 1024
	lockTTLMax   = 30 * time.Second
	lockPollMin  = 10 * time.Millisecond
	// lockStaleAfter is the age at which a lock object is ignored without waiting, since a write-once bucket keeps the object.
	// The age compares the server's clock with the local one, so this limit is far above lockTTLMax.
	lockStaleAfter = time.Hour
)

// lease is the content of the lock object.
type lease struct {
	Owner     string `json:"owner"`
	Renewals  int64  `json:"renewals"`
	TTLMillis int64  `json:"ttl_millis"`
}

// Lock implements objstore.Store. S3 has no locks, so the returned lock is not exclusive: Lock fails only while a writer of
// release 0.4.0 runs. The caller relies on conditional writes instead, so the next upload tests whether the server supports them.
func (s *Store) Lock(ctx context.Context) (objstore.Lock, error) {
	if err := s.awaitOldWriter(ctx); err != nil {
		return nil, err
	}
	s.probeDue.Store(true)
	return sharedLock{}, nil
}

type sharedLock struct{}

func (sharedLock) Exclusive() bool { return false }
func (sharedLock) Release()        {}

// awaitOldWriter returns once the lock object is gone or has expired, and fails if it is renewed.
func (s *Store) awaitOldWriter(ctx context.Context) error {
	first, err := s.readLease(ctx)
	if err != nil || first == nil {
		return err
	}
	ttl := time.Duration(min(max(first.TTLMillis, 0), lockTTLMax.Milliseconds())) * time.Millisecond
	s.Log.Info("the backup has a lock of release 0.4.0: waiting to see whether its writer is still running", "for", ttl)
	for deadline := time.Now().Add(ttl); time.Now().Before(deadline); {
		if !wait.Sleep(ctx, max(ttl/30, lockPollMin)) {
			return ctx.Err()
		}
		now, err := s.readLease(ctx)
		if err != nil || now == nil {
			return err
		}
		if *now != *first {
			return fmt.Errorf("%s: %w", s.Path(""), objstore.ErrLocked)
		}
	}
	_ = s.Remove(ctx, lockName) // if the lock object stays, the next start waits again
	return nil
}

// readLease returns the content of the lock object, or nil if there is no lock object that may be in use. It returns the zero
// lease if the content is malformed.
func (s *Store) readLease(ctx context.Context) (*lease, error) {
	body, err := s.open(ctx, lockName)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, objstore.ErrUnreadable) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	if body.modified != nil && time.Since(*body.modified) > lockStaleAfter {
		return nil, nil
	}
	data, err := io.ReadAll(io.LimitReader(body, lockBytesMax))
	l := &lease{}
	if json.Unmarshal(data, l) != nil {
		*l = lease{}
	}
	return l, err
}
