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
	"regexp"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/backups/objstore/s3"
	"github.com/kvorum/kvorum/internal/backups/segments"
)

const (
	writeBufferBytes = 64 << 10
	// abandonedAfter is the age at which an unfinished upload is assumed to belong to a save that was killed.
	abandonedAfter = 24 * time.Hour
)

// File is a new backup in a single file, which appears once it is complete.
type File struct {
	*backup.Writer
	encrypter io.WriteCloser
	buffer    *bufio.Writer
	upload    *countedUpload
}

// countedUpload counts the bytes that were written.
type countedUpload struct {
	objstore.Upload
	bytes int64
}

func (u *countedUpload) Write(p []byte) (int, error) {
	n, err := u.Upload.Write(p)
	u.bytes += int64(n)
	return n, err
}

// Size returns the size of a finished file.
func (f *File) Size() int64 { return f.upload.bytes }

// Create starts a backup file at a location, which must not exist. Always call Abandon afterwards, even after Finish.
func Create(ctx context.Context, location string, to encryption.Recipients) (*File, error) {
	upload, err := createObject(ctx, location)
	if err != nil {
		return nil, err
	}
	return newFile(upload, to)
}

func createObject(ctx context.Context, location string) (objstore.Upload, error) {
	if !s3.IsURL(location) {
		if err := checkLocal(location); err != nil {
			return nil, err
		}
		return objstore.CreateFile(location)
	}
	u, err := s3.ParseURL(location)
	if err != nil {
		return nil, err
	}
	dir, name := path.Split(u.Key)
	if name == "" {
		return nil, fmt.Errorf("%s does not name an object: add a name, such as monday.backup", location)
	}
	if err := refuseContinuous(ctx, u, fmt.Errorf("%s is a continuous backup: add --follow, or choose a new name", location)); err != nil {
		return nil, err
	}
	store, err := s3.New(ctx, s3.URL{Bucket: u.Bucket, Key: dir})
	if err != nil {
		return nil, err
	}
	upload, err := store.Create(ctx, name)
	if err == nil {
		// Clean up abandoned uploads. A listing does not show who began an upload, so only uploads with the new object's name or
		// file extension are aborted. The credentials may not allow this cleanup, so errors are ignored.
		_ = store.AbortUploads(ctx, func(other string, begun time.Time) bool {
			return time.Since(begun) > abandonedAfter && (other == name || (path.Ext(name) != "" && path.Ext(other) == path.Ext(name)))
		})
	}
	return upload, err
}

var urlPattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+]+:/`)

// checkLocal refuses a mistyped or unsupported URL, which would become a directory on this machine.
func checkLocal(location string) error {
	if start := urlPattern.FindString(location); start != "" { // the rest of the URL may contain a secret, so only its scheme is quoted
		return fmt.Errorf("a backup cannot be saved to %s...: specify s3://BUCKET/PREFIX, or begin a local path with ./", start)
	}
	return nil
}

// Stream begins a file that is written to w.
func Stream(w io.Writer, to encryption.Recipients) (*File, error) { return newFile(stream{w}, to) }

type stream struct{ io.Writer }

func (stream) Commit() error { return nil }
func (stream) Abandon()      {}

func newFile(upload objstore.Upload, to encryption.Recipients) (f *File, err error) {
	counted := &countedUpload{Upload: upload}
	f = &File{upload: counted, buffer: bufio.NewWriterSize(counted, writeBufferBytes)}
	if f.encrypter, err = to.Encrypt(f.buffer); err == nil {
		f.Writer, err = backup.NewWriter(f.encrypter)
	}
	if err != nil {
		upload.Abandon()
		return nil, err
	}
	return f, nil
}

// Finish completes the file.
func (f *File) Finish() error {
	if err := errors.Join(f.Close(), f.encrypter.Close(), f.buffer.Flush()); err != nil {
		return err
	}
	return f.upload.Commit()
}

// Abandon removes the unfinished upload. It has no effect after a successful Finish.
func (f *File) Abandon() { f.upload.Abandon() }

// ScratchDir returns a local directory for the temporary files that go into a new backup.
func ScratchDir(location string) string {
	if s3.IsURL(location) {
		return os.TempDir()
	}
	return filepath.Dir(location)
}

// OpenSegments opens a continuous backup in segments for writing. A backup uses segments if it already has some, is in S3, or is
// to be encrypted. Otherwise OpenSegments returns nil, and the caller uses backup.OpenDir.
func OpenSegments(ctx context.Context, location string, o segments.Options) (*segments.Writer, error) {
	if s3.IsURL(location) {
		u, err := s3.ParseURL(location)
		if err != nil {
			return nil, err
		}
		store, err := s3.New(ctx, u)
		if err != nil {
			return nil, err
		}
		store.Log, store.Progress = o.Log, o.Progress
		return segments.OpenWriter(ctx, store, o)
	}
	if err := checkLocal(location); err != nil {
		return nil, err
	}
	dir := objstore.Dir(location)
	objects, err := dir.List(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(o.Recipients) == 0 && !hasSegments(objects) {
		return nil, nil
	}
	return segments.OpenWriter(ctx, dir, o)
}
