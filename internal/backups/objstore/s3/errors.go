package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

// refusal is the answer of a server to a request that failed. It is zero if there was no answer.
type refusal struct {
	status        int
	code, message string
}

func refusalOf(err error) (r refusal) {
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if ok && response.Response != nil && response.Response.Response != nil {
		r.status = response.HTTPStatusCode()
	}
	document, ok := errors.AsType[smithy.APIError](err)
	if ok {
		r.code, r.message = document.ErrorCode(), document.ErrorMessage()
	}
	return r
}

// isClientError reports whether the server has understood the request, and refused it.
func (r refusal) isClientError() bool { return r.status/100 == 4 }

func (r refusal) isNotImplemented() bool {
	return r.status == http.StatusNotImplemented || r.code == "NotImplemented"
}

// failed classifies the error of a request, which may be nil.
func (s *Store) failed(ctx context.Context, name string, err error) error {
	r := refusalOf(err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", s.Path(name), ctx.Err())
	case r.code == "NoSuchKey":
		return fmt.Errorf("%s: %w", s.Path(name), fs.ErrNotExist)
	case r.status == http.StatusPreconditionFailed:
		return s.errExists(name)
	case r.status == http.StatusBadRequest, r.status == http.StatusUnauthorized, r.status == http.StatusForbidden:
		s.credentials.expire() // the credentials may have been renewed, so load them again
	}
	missing, ok := errors.AsType[credentialsError](err)
	switch {
	case ok:
		err = missing
	case r.code == "AccessDenied":
		return fmt.Errorf("%s: %w: %w: %s", s.Path(name), objstore.ErrRemote, fs.ErrPermission, r.message)
	case r.code != "":
		return fmt.Errorf("%s: %w: %s: %s", s.Path(name), objstore.ErrRemote, r.code, r.message)
	}
	// The error is not wrapped: a connection's unexpected EOF must not be mistaken for the end of an object.
	return fmt.Errorf("%s: %w: %s", s.Path(name), objstore.ErrRemote, err.Error())
}

func (s *Store) errExists(name string) error {
	return fmt.Errorf("%s: %w: choose a new name", s.Path(name), fs.ErrExist)
}
