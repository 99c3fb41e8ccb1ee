package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

var (
	errNotStored = errors.New("the server has acknowledged the upload, but does not have the object")
	errNameTaken = errors.New("another upload has created the object")
)

// Commit succeeds only if the object is found afterwards. With credentials that may neither read nor
// list, it has to rely on the server's reply.
func (u *upload) Commit() error {
	if u.err == nil && u.id != nil {
		u.err = errors.Join(u.sendPart(), u.wait())
	}
	if u.err != nil {
		return u.err
	}
	s, body := u.store, newPayload(u.filling)
	err := s.outlastOutage(u.ctx, func() error { return u.create(body) })
	if err == nil {
		err = u.confirm()
	}
	if errors.Is(err, errNameTaken) {
		return s.errExists(u.name)
	}
	err = s.failed(u.ctx, u.name, err)
	if errors.Is(err, fs.ErrNotExist) { // the upload was aborted
		return fmt.Errorf("%s: %w: the upload no longer exists", s.Path(u.name), objstore.ErrRemote)
	} else if err != nil {
		return err
	}
	u.committed, u.id = true, nil
	s.commits.Add(1)
	if len(u.parts) == 0 && s.probeDue.Swap(false) {
		u.probeConditions()
	}
	return nil
}

// create asks the server to create the object. It also succeeds if the request returned an error although the object was created.
// That happens when a response is lost: the SDK repeats the request, and the server refuses the repetition.
func (u *upload) create(body *payload) error {
	s := u.store
	conditional := !s.unconditional.Load()
	err := u.complete(body, conditional)
	if conditional && refusalOf(err).isNotImplemented() {
		err = u.complete(body, false)
		// Some servers support conditional writes only for single-request uploads, so a multipart upload says nothing about that
		// support.
		if err == nil && len(u.parts) == 0 {
			s.unconditional.Store(true)
		}
	}
	if err == nil {
		return nil
	}
	ctx := u.ctx
	// Keep the check for the object short, because the caller retries during the outage.
	if isOutage(err) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cleanupTimeout)
		defer cancel()
	}
	existing, headErr := s.head(ctx, u.name)
	switch {
	case headErr == nil && existing.Metadata[tokenKey] == u.token:
		return nil
	case headErr == nil && refusalOf(err).isClientError(): // write-once buckets have their own error codes
		return errNameTaken
	}
	return err
}

// confirm checks that the created object exists. It retries, because an eventually consistent store shows new objects late.
func (u *upload) confirm() error {
	for attempt := 1; ; attempt++ {
		err := u.find()
		if err != errNotStored || attempt == attemptsMax || !wait.Sleep(u.ctx, u.store.backoffAfter(attempt, err)) {
			return err
		}
	}
}

// find checks that the uploaded object exists and has this upload's token and size, as far as the credentials allow.
func (u *upload) find() error {
	stored, err := u.store.head(u.ctx, u.name)
	switch refused := refusalOf(err); {
	case refused.status == http.StatusNotFound:
		return errNotStored
	case refused.isClientError():
		return u.findInListing()
	case err != nil:
		return err
	case stored.Metadata[tokenKey] != "" && stored.Metadata[tokenKey] != u.token: // some servers keep no metadata
		return errNameTaken
	case stored.ContentLength != nil && *stored.ContentLength != u.size:
		return fmt.Errorf("the stored object has %d bytes, but %d were uploaded", *stored.ContentLength, u.size)
	}
	return nil
}

func (u *upload) findInListing() error {
	listed, err := u.store.isListed(u.ctx, u.name)
	switch {
	case listed, refusalOf(err).isClientError():
		return nil
	case err != nil:
		return err
	}
	return errNotStored
}

// probeConditions tests whether the server supports conditional writes. It repeats the request that has just created the object,
// and logs a warning unless the server refuses it. A server that ignores If-None-Match just stores the same bytes again.
func (u *upload) probeConditions() {
	s := u.store
	if s.unconditional.Load() || u.complete(newPayload(u.filling), true) == nil {
		s.Log.Warn("the object store has no conditional writes: make sure that only one process writes this backup, because two could overwrite each other's segments",
			"backup", s.Path(""))
	}
}

func (u *upload) complete(body *payload, conditional bool) error {
	s := u.store
	var ifNoneMatch *string
	if conditional {
		ifNoneMatch = aws.String("*")
	}
	if u.id == nil {
		_, err := s.send(u.ctx, s.api.PutObject, &awss3.PutObjectInput{
			Bucket: &s.bucket, Key: s.key(u.name), IfNoneMatch: ifNoneMatch, Body: body, ContentMD5: contentMD5(u.filling),
			ContentType: aws.String(contentType), Metadata: map[string]string{tokenKey: u.token},
			ServerSideEncryption: s.encryption.algorithm, SSEKMSKeyId: s.encryption.kmsKey,
		}, body)
		return err
	}
	_, err := s.send(u.ctx, s.api.CompleteMultipartUpload, &awss3.CompleteMultipartUploadInput{
		Bucket: &s.bucket, Key: s.key(u.name), IfNoneMatch: ifNoneMatch, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts},
	}, nil)
	return err
}
