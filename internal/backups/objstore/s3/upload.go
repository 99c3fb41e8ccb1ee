package s3

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

const (
	// partBytes is the size of all parts of a multipart upload but the last; S3 requires at least 5 MiB. An upload keeps two
	// parts in memory. With S3's limit of partsMax parts, an object has at most 156 GiB.
	partBytes = 16 << 20
	partsMax  = 10_000

	// tokenKey names the metadata by which an upload recognises its object if a response is lost.
	tokenKey = "kvorum-upload"

	contentType = "application/octet-stream"
)

// Create implements objstore.Store. Upload.Commit later creates the object with a conditional write. The check for an existing
// object here makes the upload fail early, and is the only check on servers without conditional writes.
func (s *Store) Create(ctx context.Context, name string) (objstore.Upload, error) {
	_, err := s.head(ctx, name)
	if err == nil {
		return nil, s.errExists(name)
	}
	// Go on after any 4xx response: credentials that can only write get 403 here. Responses to HEAD have no body, so the later
	// write gives a better error message for a real refusal.
	if !refusalOf(err).isClientError() {
		return nil, s.failed(ctx, name, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	return &upload{ctx: ctx, cancel: cancel, store: s, name: name, token: rand.Text()}, nil
}

func (s *Store) head(ctx context.Context, name string) (*awss3.HeadObjectOutput, error) {
	return s.call(ctx, s.api.HeadObject, &awss3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(name)}, nil)
}

// upload sends one part in the background while the next is filled. An object of a single part
// takes one request.
//
// The SDK's uploaders are not used for two reasons. They send no Content-MD5 with parts, and they cannot complete an upload
// without If-None-Match once the server has refused that header.
type upload struct {
	ctx         context.Context
	cancel      context.CancelFunc
	store       *Store
	name, token string

	filling, sending []byte
	id               *string    // the id of the multipart upload, while there is one
	sent             chan error // gets the result of the part that is being sent in the background; nil for none
	parts            []types.CompletedPart
	err              error // the error of the first part that failed
	size             int64 // the total bytes that were written
	committed        bool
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
	u.size += int64(written)
	return written, u.err
}

// begin creates the multipart upload. AWS accepts metadata and encryption settings only here, not
// with the parts or the completion.
func (u *upload) begin() error {
	s := u.store
	created, err := s.call(u.ctx, s.api.CreateMultipartUpload, &awss3.CreateMultipartUploadInput{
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
		number, body := aws.Int32(int32(len(u.parts)+1)), newPayload(u.sending)
		part, err := s.call(u.ctx, s.api.UploadPart, &awss3.UploadPartInput{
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

func (u *upload) Abandon() {
	u.cancel()
	_ = u.wait()
	if u.size > 0 {
		u.store.uploadFailed.Store(!u.committed)
	}
	if u.id != nil {
		ctx, cancel := cleanupContext(u.ctx)
		defer cancel()
		_ = u.store.abort(ctx, u.name, u.id) // if this fails, a later AbortUploads removes the upload
		u.id = nil
	}
}
