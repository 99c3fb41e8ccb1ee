// Package backups opens the backup at a location, which is a local path or s3://BUCKET/KEY. The backup can be a single file, a
// directory of internal/backups/backup, or a set of segments, and may be encrypted. Commands use this package, so they need not know those
// formats and stores.
package backups

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/backups/objstore/s3"
	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Source is an open backup, which can be read once.
type Source struct {
	location string
	ids      encryption.Identities
	// At most one of file and catalog is set. If neither is, internal/backups/backup opens the location.
	file    io.ReadCloser
	catalog *segments.Catalog

	encrypted bool // whether the pages that were opened last are encrypted

	ctx    context.Context
	cancel context.CancelFunc
}

// Open finds out which kind of backup is at a location. The caller must close the Source.
func Open(ctx context.Context, location string, identityFiles []string) (s *Source, err error) {
	s = &Source{location: location}
	if s.ids, err = encryption.ReadIdentities(identityFiles); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(ctx)
	if s3.IsURL(location) {
		err = s.openS3()
	} else {
		err = s.openLocal()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Source) openLocal() error {
	info, err := os.Stat(s.location)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		_, err = s.scan(objstore.Dir(s.location))
	// internal/backups/backup opens .events files itself, because they may end without a trailer.
	case filepath.Ext(s.location) != ".events":
		s.file, err = os.Open(s.location)
	}
	return err
}

// openS3 treats the URL's key as an object if that exists, and otherwise as a prefix.
func (s *Source) openS3() error {
	u, err := s3.ParseURL(s.location)
	if err != nil {
		return err
	}
	if dir, name := path.Split(u.Key); name != "" {
		parent, err := s3.New(s.ctx, s3.URL{Bucket: u.Bucket, Key: dir})
		if err != nil {
			return err
		}
		// An access policy that covers only the prefix KEY/ denies access to the object KEY, so a denial is treated like a
		// missing object.
		s.file, err = openUnlessEmpty(s.ctx, parent, name)
		if err == nil {
			return refuseContinuous(s.ctx, u, fmt.Errorf("%s is both an object and the prefix of a continuous backup: add a slash to read the continuous backup, or rename the object", s.location))
		} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	store, err := s3.New(s.ctx, u)
	if err != nil {
		return err
	}
	switch objects, err := s.scan(store); {
	case err != nil || s.catalog != nil:
		return err
	case len(objects) == 0:
		return fmt.Errorf("%s: there is no readable object or prefix with that name, or it is empty: %w", s.location, fs.ErrNotExist)
	default:
		return fmt.Errorf("%s: %w: it has no segments; name one of its objects, such as %q, or download it if it is a copy of a local directory",
			s.location, backup.ErrForeign, objects[len(objects)-1].Name)
	}
}

// openUnlessEmpty opens an object, and treats an empty object as missing. No backup is empty, but SeaweedFS answers with an empty
// object for the name of a prefix.
func openUnlessEmpty(ctx context.Context, store objstore.Store, name string) (io.ReadCloser, error) {
	object, err := store.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewReader(object)
	_, err = buffered.Peek(1)
	if err == nil {
		return struct {
			io.Reader
			io.Closer
		}{buffered, object}, nil
	}
	_ = object.Close() // it was only read
	if errors.Is(err, io.EOF) {
		return nil, fs.ErrNotExist
	}
	return nil, err
}

// refuseContinuous returns the error refusal if the key of u is also the prefix of a continuous backup's segments. S3 allows one
// name to be both an object and a prefix. The result is nil if the credentials may not list that prefix.
func refuseContinuous(ctx context.Context, u s3.URL, refusal error) error {
	store, err := s3.New(ctx, u)
	if err != nil {
		return err
	}
	switch objects, err := store.List(ctx); {
	case hasSegments(objects):
		return refusal
	case !errors.Is(err, fs.ErrPermission):
		return err
	}
	return nil
}

// scan lists a store's objects, and sets s.catalog if they include the segments of a continuous backup.
func (s *Source) scan(store objstore.Store) ([]objstore.Object, error) {
	objects, err := store.List(s.ctx)
	if err != nil || !hasSegments(objects) {
		return objects, err
	}
	s.catalog = segments.NewCatalog(store, objects)
	if s.catalog.Empty() {
		err = fmt.Errorf("%s: %w: it has no complete base", s.location, backup.ErrCut)
	}
	return objects, err
}

func hasSegments(objects []objstore.Object) bool {
	return slices.ContainsFunc(objects, func(o objstore.Object) bool { return segments.IsName(o.Name) })
}

// Close ends the reading.
func (s *Source) Close() {
	s.cancel()
	if s.file != nil {
		_ = s.file.Close() // it was only read
	}
}

// InSegments reports whether the backup consists of segments.
func (s *Source) InSegments() bool { return s.catalog != nil }

// Pages returns the backup's pages up to a revision or time. In a backup in segments, it reads no chain (a base and its segments)
// that is older than the chain which contains that revision or time.
func (s *Source) Pages(until backup.Until) (*backup.Pages, error) {
	switch {
	case s.catalog != nil:
		chain, err := s.catalog.Find(s.ctx, until)
		if err != nil {
			return nil, err
		}
		return s.chainPages(chain, until)
	case s.file != nil:
		return backup.OpenParts([]backup.Part{{Name: s.location, Open: s.openFile}}, until), nil
	}
	return backup.Open(s.location, until)
}

func (s *Source) chainPages(chain *segments.Chain, until backup.Until) (*backup.Pages, error) {
	s.encrypted = chain.Encrypted()
	return s.catalog.Pages(s.ctx, chain, s.ids, until)
}

func (s *Source) openFile() (_ io.ReadCloser, err error) {
	stored := bufio.NewReader(s.file)
	s.encrypted, err = encryption.IsEncrypted(stored)
	if err != nil {
		return nil, err
	}
	plain, err := s.ids.Decrypt(stored)
	return io.NopCloser(plain), err
}

// IdentityUnused reports whether a private key was given although the backup's pages are not encrypted. Call it after the first
// page was read. After Verify, the result is for the newest base (full backup).
func (s *Source) IdentityUnused() bool { return len(s.ids) > 0 && !s.encrypted }

// NotEncrypted is the warning for IdentityUnused.
const NotEncrypted = "the backup is not encrypted, although --identity was given: everyone who can read it sees all values and password hashes"

// Verify reads the whole backup, like backup.Verify.
func (s *Source) Verify(newVerifier func() backup.Verifier) (all []backup.Summary, err error) {
	verify := func(pages *backup.Pages, err error) error {
		if err != nil {
			return err
		}
		summary, err := pages.Verify(newVerifier)
		all = append(all, summary)
		return err
	}
	switch {
	case s.catalog != nil:
		if err := s.catalog.ScanAll(s.ctx); err != nil {
			return nil, err
		}
		for _, chain := range s.catalog.Chains {
			if err := verify(s.chainPages(chain, backup.Until{})); err != nil {
				return nil, err
			}
		}
		return all, nil
	case s.file != nil:
		err := verify(s.Pages(backup.Until{}))
		return all, err
	}
	return backup.Verify(s.location, newVerifier)
}

// EachPage reads the backup at a location to its end.
func EachPage(ctx context.Context, location string, identityFiles []string, add func(*kvpb.BackupPage) error) error {
	s, err := Open(ctx, location, identityFiles)
	if err != nil {
		return err
	}
	defer s.Close()
	pages, err := s.Pages(backup.Until{})
	if err != nil {
		return err
	}
	defer pages.Close()
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := add(p); err != nil {
			return err
		}
	}
}
