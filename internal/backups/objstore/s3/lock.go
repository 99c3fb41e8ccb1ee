package s3

import (
	"context"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

// lockName is an object that backups of release 0.4.0 contain. Listings skip it.
const lockName = "writer.lock"

// Lock implements objstore.Store. S3 has no locks, so the returned lock is not exclusive. The caller relies on conditional writes
// instead, so the next upload tests whether the server supports them.
func (s *Store) Lock(context.Context) (objstore.Lock, error) {
	s.probeDue.Store(true)
	return sharedLock{}, nil
}

type sharedLock struct{}

func (sharedLock) Exclusive() bool { return false }
func (sharedLock) Release()        {}
