// Package s3 is the objstore.Store in an S3 bucket, below a prefix. It uses the AWS SDK, and so is
// configured like the AWS command line: by environment variables, the files in ~/.aws, and workload
// identity.
//
// The package sends only requests that all S3 providers accept. Package s3test has the providers' rules, with their sources.
package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

const (
	scheme      = "s3://"
	keyBytesMax = 1024
	// cleanupTimeout bounds the requests that clean up after a failure or an interruption.
	cleanupTimeout = 5 * time.Second
)

// Store implements objstore.Store.
type Store struct {
	Log *slog.Logger
	// Progress, unless it is nil, is called by any goroutine whenever an upload advances.
	Progress func()

	api         *awss3.Client
	credentials *provider
	region      atomic.Pointer[string]
	encryption  encryption
	bucket      string
	prefix      string // empty, or ends with a slash

	probeDue      atomic.Bool               // the next upload finds out whether conditional writes work
	unconditional atomic.Bool               // the server refuses conditional writes
	answered      atomic.Bool               // the server has answered some request
	uploadFailed  atomic.Bool               // the last upload with contents was abandoned
	commits       atomic.Int64              // counts the created objects
	noticedAt     atomic.Pointer[time.Time] // when a wait was last logged

	backoffMax, outageMax time.Duration // copies of the constants with these names, which tests shorten
}

// URL is a location of the form s3://BUCKET/KEY. As in the AWS command line, KEY is not escaped.
type URL struct{ Bucket, Key string }

// IsURL reports whether a location is in S3.
func IsURL(location string) bool { return strings.HasPrefix(location, scheme) }

// bucketPattern includes the capitals and underscores that old buckets and other providers have.
var bucketPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`) })

// ParseURL splits and checks a location for which IsURL is true.
func ParseURL(location string) (u URL, err error) {
	u.Bucket, u.Key, _ = strings.Cut(strings.TrimPrefix(location, scheme), "/")
	if strings.ContainsAny(u.Bucket, ":@") { // the error does not quote the location, which may contain a secret
		return u, errors.New("an S3 location is s3://BUCKET/PREFIX, without a host or credentials: set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	_, notAddress := netip.ParseAddr(u.Bucket)
	switch {
	case !bucketPattern().MatchString(u.Bucket) || strings.Contains(u.Bucket, "..") || notAddress == nil:
		return u, fmt.Errorf("%q is not a valid S3 location: a bucket's name has 3 to 63 letters, digits, dots and hyphens, and is not an IP address", location)
	case len(u.Key) > keyBytesMax || !utf8.ValidString(u.Key):
		return u, fmt.Errorf("%q is not a valid S3 location: its path must be UTF-8 of at most %d bytes", location, keyBytesMax)
	case u.Key != "" && slices.ContainsFunc(strings.Split(strings.TrimSuffix(u.Key, "/"), "/"), func(s string) bool { return s == "" || s == "." || s == ".." }):
		return u, fmt.Errorf("%q is not a valid S3 location: an element of its path is empty or consists of dots", location)
	}
	return u, nil
}

// New returns the store whose prefix is the URL's key. It sends no request.
func New(ctx context.Context, u URL) (*Store, error) {
	s := &Store{Log: slog.Default(), credentials: &provider{}, bucket: u.Bucket, backoffMax: backoffMax, outageMax: outageMax}
	if u.Key != "" {
		s.prefix = strings.TrimSuffix(u.Key, "/") + "/"
	}
	if err := s.configure(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Path implements objstore.Store.
func (s *Store) Path(name string) string {
	return strings.TrimSuffix(scheme+s.bucket+"/"+s.prefix+name, "/")
}

func (s *Store) key(name string) *string { return aws.String(s.prefix + name) }

// List implements objstore.Store. Objects below longer prefixes are not included.
func (s *Store) List(ctx context.Context) (all []objstore.Object, err error) {
	in := &awss3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: &s.prefix, Delimiter: aws.String("/")}
	for {
		page, err := s.call(ctx, s.api.ListObjectsV2, in, nil)
		if err != nil {
			return nil, s.failed(ctx, "", err)
		}
		for _, o := range page.Contents {
			name := strings.TrimPrefix(aws.ToString(o.Key), s.prefix)
			if name != "" && name != lockName && !strings.Contains(name, "/") {
				all = append(all, objstore.Object{Name: name, Size: aws.ToInt64(o.Size)})
			}
		}
		if !aws.ToBool(page.IsTruncated) {
			break
		}
		// A partial listing would be mistaken for a backup that ends earlier.
		next := aws.ToString(page.NextContinuationToken)
		if next == "" || next == aws.ToString(in.ContinuationToken) {
			return nil, fmt.Errorf("%s: %w: the listing is truncated, and has no next page", s.Path(""), objstore.ErrRemote)
		}
		in.ContinuationToken = &next
	}
	slices.SortFunc(all, func(a, b objstore.Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// isListed reports whether a listing shows an object. One result is enough, because a key sorts before all keys that begin with
// it.
func (s *Store) isListed(ctx context.Context, name string) (bool, error) {
	page, err := s.call(ctx, s.api.ListObjectsV2, &awss3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: s.key(name), MaxKeys: aws.Int32(1)}, nil)
	switch {
	case err != nil:
		return false, err
	case len(page.Contents) == 0 && aws.ToBool(page.IsTruncated): // the page had only delete markers
		return false, errors.New("the listing is inconclusive")
	}
	return len(page.Contents) > 0 && aws.ToString(page.Contents[0].Key) == s.prefix+name, nil
}

// Remove implements objstore.Store. In a bucket with versioning, it adds a delete marker.
func (s *Store) Remove(ctx context.Context, name string) error {
	_, err := s.send(ctx, s.api.DeleteObject, &awss3.DeleteObjectInput{Bucket: &s.bucket, Key: s.key(name)}, nil)
	err = s.failed(ctx, name, err)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// AbortUploads implements objstore.Store.
func (s *Store) AbortUploads(ctx context.Context, match func(string, time.Time) bool) (failure error) {
	in := &awss3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: &s.prefix, Delimiter: aws.String("/")}
	for {
		page, err := s.send(ctx, s.api.ListMultipartUploads, in, nil)
		if refusalOf(err).code == "NoSuchUpload" {
			return failure
		} else if err != nil {
			return s.failed(ctx, "", err)
		}
		for _, u := range page.Uploads {
			name := strings.TrimPrefix(aws.ToString(u.Key), s.prefix)
			if aws.ToString(u.UploadId) == "" || strings.Contains(name, "/") || u.Initiated == nil || !match(name, *u.Initiated) {
				continue
			}
			err := s.abort(ctx, name, u.UploadId)
			if failure == nil && refusalOf(err).code != "NoSuchUpload" {
				failure = s.failed(ctx, name, err)
			}
		}
		advanced := aws.ToString(page.NextKeyMarker) != aws.ToString(in.KeyMarker) || aws.ToString(page.NextUploadIdMarker) != aws.ToString(in.UploadIdMarker)
		if !aws.ToBool(page.IsTruncated) || !advanced {
			return failure
		}
		in.KeyMarker, in.UploadIdMarker = page.NextKeyMarker, page.NextUploadIdMarker
	}
}

func (s *Store) abort(ctx context.Context, name string, id *string) error {
	_, err := s.send(ctx, s.api.AbortMultipartUpload, &awss3.AbortMultipartUploadInput{Bucket: &s.bucket, Key: s.key(name), UploadId: id}, nil)
	return err
}

// cleanupContext returns a context that lasts for cleanupTimeout, even if ctx has ended.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
}
