// Package objstore is the storage of backups: a flat set of objects that appear complete or not at
// all, and never change. Dir implements it on a local directory, and package s3 on a bucket.
package objstore

import (
	"context"
	"errors"
	"io"
	"time"
)

var (
	// ErrRemote is matched by failures that may be temporary: outages, throttling and refused credentials.
	ErrRemote = errors.New("the object store failed")
	// ErrUnreadable is matched, in addition to ErrRemote, if an object exists but cannot be read: the object is in archive
	// storage, or the permission or the encryption key for it is missing.
	ErrUnreadable = errors.New("the object is archived or not readable")
	// ErrLocked means that the store has another writer.
	ErrLocked = errors.New("another process is writing this backup")
)

// Store holds objects. Its errors name the object, and match fs.ErrNotExist, fs.ErrExist and
// fs.ErrPermission.
type Store interface {
	// Path returns the path or URL of an object, or that of the store for an empty name.
	Path(name string) string
	// List returns all objects, sorted by name.
	List(ctx context.Context) ([]Object, error)
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Create begins an object that must not exist.
	Create(ctx context.Context, name string) (Upload, error)
	// Remove succeeds if the object does not exist.
	Remove(ctx context.Context, name string) error
	// AbortUploads removes the unfinished uploads that match, which crashes have left behind.
	AbortUploads(ctx context.Context, match func(name string, begun time.Time) bool) error
	// Lock registers the caller as the store's writer. It fails with ErrLocked if the store knows of another writer.
	Lock(ctx context.Context) (Lock, error)
}

// Object describes a stored object.
type Object struct {
	Name string
	Size int64
}

// Upload is an object that is being written.
type Upload interface {
	io.Writer
	// Commit makes the object durable and visible, unless its name is taken.
	Commit() error
	// Abandon removes the upload, unless it has been committed. Always call it last.
	Abandon()
}

// Lock is held by the writer of a store.
type Lock interface {
	// Exclusive reports whether the lock keeps all other writers out. If not, writers learn of each
	// other only from the objects that they create.
	Exclusive() bool
	Release()
}

// Put creates an object from pieces.
func Put(ctx context.Context, s Store, name string, pieces ...[]byte) error {
	u, err := s.Create(ctx, name)
	if err != nil {
		return err
	}
	defer u.Abandon()
	for _, p := range pieces {
		if _, err := u.Write(p); err != nil {
			return err
		}
	}
	return u.Commit()
}
