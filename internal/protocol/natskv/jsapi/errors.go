// Package jsapi has JetStream's wire formats, as far as the KeyValue API uses them: requests and
// responses in JSON, headers, status messages and errors. It does no I/O.
package jsapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// maxDescriptionBytes bounds the text of an error, which may quote the request.
const maxDescriptionBytes = 512

// Code is an HTTP-like status and JetStream's error number, which clients match.
type Code struct{ Status, Number int }

// The errors of JetStream that this service returns.
var (
	BadRequest        = Code{400, 10003}
	Forbidden         = Code{403, 10003} // JetStream has no number for it
	Unavailable       = Code{503, 10008} // the only error after which all client libraries retry a watch
	ConsumerInvalid   = Code{400, 10012}
	ConsumerNotFound  = Code{404, 10014}
	InvalidJSON       = Code{400, 10025}
	TooManyConsumers  = Code{400, 10026}
	MessageNotFound   = Code{404, 10037}
	NoSpace           = Code{500, 10047}
	StreamFailed      = Code{500, 10051}
	StreamInvalid     = Code{500, 10052}
	TooLarge          = Code{400, 10054}
	StreamExists      = Code{400, 10058}
	StreamNotFound    = Code{404, 10059}
	StreamMismatch    = Code{400, 10060}
	WrongLastSequence = Code{400, 10071}
	StoreFailed       = Code{503, 10077}
	ConsumerExists    = Code{400, 10148}
	TTLInvalid        = Code{400, 10165}
	TTLDisabled       = Code{400, 10166}
	TooManyRequests   = Code{429, 10167}
)

// Error is a JetStream error.
type Error struct {
	Status      int    `json:"code"`
	Number      int    `json:"err_code"`
	Description string `json:"description"`
}

// Errorf makes an error whose description is one line of ASCII, and fits in a header.
func (c Code) Errorf(format string, args ...any) *Error {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxDescriptionBytes {
		text = text[:maxDescriptionBytes-3] + "..."
	}
	return &Error{c.Status, c.Number, strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)}
}

// Unsupported is the error for a feature of JetStream that Kvorum does not have.
func (c Code) Unsupported(format string, args ...any) *Error {
	return c.Errorf("Kvorum serves the KeyValue API only, and does not support %s", fmt.Sprintf(format, args...))
}

func (e *Error) Error() string { return e.Description }

// Has reports whether the error has a code.
func (e *Error) Has(c Code) bool { return e.Status == c.Status && e.Number == c.Number }

// ErrorOf translates an error of the store. Clients match some of these texts.
func ErrorOf(err error) *Error {
	if ours, ok := errors.AsType[*Error](err); ok {
		return ours
	}
	var e *api.Error
	if !errors.As(err, &e) {
		return Unavailable.Errorf("%v", err)
	}
	switch e.Kind {
	case api.KindNotFound:
		return StreamNotFound.Errorf("stream not found")
	case api.KindBucketExists:
		return StreamExists.Errorf("stream name already in use with a different configuration")
	case api.KindCompareFailed:
		return WrongLastSequence.Errorf("wrong last sequence: %d", e.ModRevision)
	case api.KindTooLarge:
		return TooLarge.Errorf("message size exceeds maximum allowed: %s", e.Message)
	case api.KindBadRequest, api.KindBadKey:
		return BadRequest.Errorf("%s", e.Message)
	case api.KindPermissionDenied, api.KindUnauthenticated:
		return Forbidden.Errorf("%v", e)
	case api.KindNoSpace:
		return NoSpace.Errorf("%v", e)
	case api.KindQuotaExceeded:
		return StoreFailed.Errorf("maximum bytes exceeded: %v", e)
	}
	if e.RetryAfter > 0 {
		return TooManyRequests.Errorf("too many requests: retry after %v: %s", e.RetryAfter, e.Message)
	}
	if e.Kind.Retryable() || e.Kind == api.KindUnknownOperation {
		return Unavailable.Errorf("%v", e)
	}
	return StreamFailed.Errorf("%v", e)
}

// Body encodes the error as a JSON response of the given type. The response to a write has no type.
func (e *Error) Body(responseType string) []byte {
	b, _ := json.Marshal(struct { // strings and numbers always encode
		Type  string `json:"type,omitempty"`
		Error *Error `json:"error"`
	}{responseType, e})
	return b
}

// Header encodes the error as a NATS status message, which is how direct gets and pulls fail.
func (e *Error) Header() []byte {
	switch {
	case e.Has(MessageNotFound):
		return Status(404, "Message Not Found")
	case e.Has(StreamNotFound): // 404 would mean that only the key is missing
		return Status(503, e.Description)
	case e.Status == 503: // for status 503, clients would report "no responders" and drop the description
		return Status(500, e.Description)
	}
	return Status(e.Status, e.Description)
}
