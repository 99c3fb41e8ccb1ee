package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

const (
	// partBytes is the size of all parts but the last; S3 requires at least 5 MiB. An upload has
	// two in memory. With S3's limit of partsMax, an object has at most 156 GiB.
	partBytes = 16 << 20
	partsMax  = 10_000

	// tokenKey names the metadata by which an upload recognises its object if a response is lost.
	tokenKey = "kvorum-upload"

	contentType = "application/octet-stream"
)

// Create implements objstore.Store. The commit is a conditional write. The check here fails
// early, and is the only one on servers without conditional writes.
func (s *Store) Create(ctx context.Context, name string) (objstore.Upload, error) {
	_, err := s.head(ctx, name)
	if err == nil {
		return nil, s.errExists(name)
	}
	// Credentials that can only write get 403. Responses to HEAD have no body, so the write
	// explains that and other refusals better.
	if !refusalOf(err).isClientError() {
		return nil, s.failed(ctx, name, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	return &upload{ctx: ctx, cancel: cancel, store: s, name: name, token: rand.Text()}, nil
}

func (s *Store) head(ctx context.Context, name string) (*awss3.HeadObjectOutput, error) {
	return call(ctx, s, s.api.HeadObject, &awss3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(name)}, nil)
}

// upload sends one part in the background while the next is filled. An object of a single part
// takes one request.
//
// The SDK's uploaders are not used, because they send no Content-MD5 with parts, and cannot complete
// an upload without the condition once the server has refused that.
type upload struct {
	ctx         context.Context
	cancel      context.CancelFunc
	store       *Store
	name, token string

	filling, sending []byte
	id               *string    // of the multipart upload, while there is one
	sent             chan error // of the part in the background; nil for none
	parts            []types.CompletedPart
	err              error // of the first part that failed
}

func (u *upload) Write(p []byte) (written int, err error) {
	for len(p) > 0 && u.err == nil {
		if len(u.filling) == partBytes {
			u.err = u.sendPart()
			continue
		}
		n := min(len(p), partBytes-len(u.filling))
		if need := len(u.filling) + n; need > cap(u.filling) { // append would leave more garbage
			u.filling = append(make([]byte, 0, min(partBytes, max(need, 4*cap(u.filling)))), u.filling...)
		}
		u.filling, p, written = append(u.filling, p[:n]...), p[n:], written+n
	}
	return written, u.err
}

// begin creates the multipart upload. AWS accepts metadata and encryption settings only here, not
// with the parts or the completion.
func (u *upload) begin() error {
	s := u.store
	created, err := call(u.ctx, s, s.api.CreateMultipartUpload, &awss3.CreateMultipartUploadInput{
		Bucket: &s.bucket, Key: s.key(u.name), ContentType: aws.String(contentType), Metadata: map[string]string{tokenKey: u.token},
		ServerSideEncryption: s.encryption.algorithm, SSEKMSKeyId: s.encryption.kmsKey,
	}, nil)
	if err != nil {
		return s.failed(u.ctx, u.name, err)
	}
	u.id = aws.String(aws.ToString(created.UploadId))
	return nil
}

func (u *upload) sendPart() error {
	s := u.store
	if u.id == nil {
		if err := u.begin(); err != nil {
			return err
		}
	}
	if err := u.wait(); err != nil {
		return err
	}
	if len(u.parts) == partsMax {
		return fmt.Errorf("%s would exceed the limit of %d parts of %d MiB", s.Path(u.name), partsMax, partBytes>>20)
	}
	u.sending, u.filling, u.sent = u.filling, u.sending[:0], make(chan error, 1)
	go func() {
		number, body := aws.Int32(int32(len(u.parts)+1)), bytes.NewReader(u.sending)
		part, err := call(u.ctx, s, s.api.UploadPart, &awss3.UploadPartInput{
			Bucket: &s.bucket, Key: s.key(u.name), UploadId: u.id, PartNumber: number, Body: body, ContentMD5: contentMD5(u.sending),
		}, body)
		if err == nil {
			u.parts = append(u.parts, types.CompletedPart{PartNumber: number, ETag: part.ETag})
		}
		u.sent <- s.failed(u.ctx, u.name, err)
	}()
	return nil
}

func (u *upload) wait() (err error) {
	if u.sent != nil {
		err, u.sent = <-u.sent, nil
	}
	return err
}

// contentMD5 lets the server verify a body. Buckets with object lock require it.
func contentMD5(data []byte) *string {
	sum := md5.Sum(data)
	return aws.String(base64.StdEncoding.EncodeToString(sum[:]))
}

func (u *upload) Commit() error {
	if u.err == nil && u.id != nil {
		u.err = errors.Join(u.sendPart(), u.wait())
	}
	if u.err != nil {
		return u.err
	}
	s := u.store
	conditional := !s.unconditional.Load()
	err := u.complete(conditional)
	if conditional && refusalOf(err).isNotImplemented() {
		err = u.complete(false)
		// Some servers have conditions only for uploads in one request.
		if err == nil && len(u.parts) == 0 {
			s.unconditional.Store(true)
		}
	}
	if err != nil {
		return u.commitFailed(err)
	}
	if len(u.parts) == 0 && s.probeDue.Swap(false) {
		u.probeConditions()
	}
	return nil
}

// commitFailed returns nil if the object was created in spite of an error: the client repeats a
// request whose response was lost, and the repetition is refused.
func (u *upload) commitFailed(cause error) error {
	s := u.store
	ctx, cancel := cleanupContext(u.ctx)
	defer cancel()
	existing, err := s.head(ctx, u.name)
	switch {
	case err == nil && existing.Metadata[tokenKey] == u.token:
		return nil
	case err == nil && refusalOf(cause).isClientError(): // write-once buckets have their own error codes
		return s.errExists(u.name)
	}
	err = s.failed(u.ctx, u.name, cause)
	if errors.Is(err, fs.ErrNotExist) { // the upload was aborted
		return fmt.Errorf("%s: %w: the upload no longer exists", s.Path(u.name), objstore.ErrRemote)
	}
	return err
}

// probeConditions repeats the request that has just created the object, and warns unless the server
// refuses it. A server that ignores the condition stores the same bytes again.
func (u *upload) probeConditions() {
	s := u.store
	if s.unconditional.Load() || u.complete(true) == nil {
		s.Log.Warn("the object store has no conditional writes: make sure that only one process writes this backup, because two could overwrite each other's segments",
			"backup", s.Path(""))
	}
}

func (u *upload) complete(conditional bool) error {
	s := u.store
	var ifNoneMatch *string
	if conditional {
		ifNoneMatch = aws.String("*")
	}
	if u.id == nil {
		body := bytes.NewReader(u.filling)
		_, err := call(u.ctx, s, s.api.PutObject, &awss3.PutObjectInput{
			Bucket: &s.bucket, Key: s.key(u.name), IfNoneMatch: ifNoneMatch, Body: body, ContentMD5: contentMD5(u.filling),
			ContentType: aws.String(contentType), Metadata: map[string]string{tokenKey: u.token},
			ServerSideEncryption: s.encryption.algorithm, SSEKMSKeyId: s.encryption.kmsKey,
		}, body)
		return err
	}
	_, err := call(u.ctx, s, s.api.CompleteMultipartUpload, &awss3.CompleteMultipartUploadInput{
		Bucket: &s.bucket, Key: s.key(u.name), IfNoneMatch: ifNoneMatch, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts},
	}, nil)
	if err == nil {
		u.id = nil
	}
	return err
}

func (u *upload) Abandon() {
	u.cancel()
	_ = u.wait()
	if u.id != nil {
		ctx, cancel := cleanupContext(u.ctx)
		defer cancel()
		_ = u.store.abort(ctx, u.name, u.id) // or else by a later AbortUploads
		u.id = nil
	}
}
