package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

// Open implements objstore.Store. If the connection breaks, the download resumes where it was.
func (s *Store) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	d, err := s.open(ctx, name)
	if err != nil {
		return nil, err
	}
	return d, nil
}

func (s *Store) open(ctx context.Context, name string) (*download, error) {
	object, err := s.call(ctx, s.api.GetObject, &awss3.GetObjectInput{Bucket: &s.bucket, Key: s.key(name)}, nil)
	if err != nil {
		return nil, s.openFailed(ctx, name, err)
	}
	return &download{ctx: ctx, store: s, name: name, etag: object.ETag, body: object.Body}, nil
}

// openFailed classifies an error of Open: the object is missing, the object cannot be read, or the whole store has failed.
func (s *Store) openFailed(ctx context.Context, name string, err error) error {
	code := refusalOf(err).code
	unreadable := code == "InvalidObjectState" || strings.HasPrefix(code, "KMS.")
	if code == "AccessDenied" {
		// If the credentials may list only a prefix, servers answer AccessDenied for missing objects too. A listing tells the
		// cases apart.
		listed, listErr := s.isListed(ctx, name)
		if listErr == nil && !listed {
			return fmt.Errorf("%s: %w", s.Path(name), fs.ErrNotExist)
		}
		unreadable = listed
	}
	if unreadable {
		return fmt.Errorf("%w: %w", s.failed(ctx, name, err), objstore.ErrUnreadable)
	}
	return s.failed(ctx, name, err)
}

type download struct {
	ctx    context.Context
	store  *Store
	name   string
	etag   *string
	body   io.ReadCloser
	offset int64
	broken bool // body has failed
}

func (d *download) Read(p []byte) (n int, err error) {
	s := d.store
	err = s.outlastOutage(d.ctx, func() (err error) {
		n, err = d.tryRead(p)
		return err
	})
	if err == nil || err == io.EOF {
		return n, err
	}
	err = s.failed(d.ctx, d.name, err)
	if errors.Is(err, fs.ErrExist) {
		return 0, fmt.Errorf("%s was replaced while it was being read", s.Path(d.name))
	}
	return 0, err
}

// tryRead reads from the object's body. If the previous read has failed, it first requests the rest of the object again.
func (d *download) tryRead(p []byte) (int, error) {
	if d.broken {
		s := d.store
		in := &awss3.GetObjectInput{Bucket: &s.bucket, Key: s.key(d.name), IfMatch: d.etag, Range: aws.String(fmt.Sprintf("bytes=%d-", d.offset))}
		object, err := s.send(d.ctx, s.api.GetObject, in, nil)
		if err != nil {
			return 0, err
		}
		_ = d.body.Close() // it is broken
		d.body = object.Body
	}
	n, err := d.body.Read(p)
	d.offset += int64(n)
	d.broken = err != nil && err != io.EOF
	switch {
	case !d.broken:
		return n, err
	case n > 0:
		return n, nil
	}
	return 0, fmt.Errorf("%w: %w", errInterrupted, err)
}

func (d *download) Close() error { return d.body.Close() }
