package s3

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// payload is the body of a request.
type payload struct {
	*bytes.Reader
	furthest atomic.Int64 // the most bytes that one attempt has sent
}

func newPayload(data []byte) *payload { return &payload{Reader: bytes.NewReader(data)} }

// trafficObserver is an HTTP client that records in the Store that the server has answered, and reports an upload's progress.
type trafficObserver struct {
	aws.HTTPClient
	store *Store
	body  *payload // nil for none
}

func (o trafficObserver) Do(r *http.Request) (*http.Response, error) {
	if o.body != nil && r.ContentLength > 0 && o.store.Progress != nil {
		r.Body = &sentBody{ReadCloser: r.Body, store: o.store, payload: o.body}
	}
	response, err := o.HTTPClient.Do(r)
	if err == nil {
		o.store.answered.Store(true)
	}
	return response, err
}

// sentBody is the request body of one attempt, and reports progress. Bytes that are sent again do not count, or an upload that
// always fails at its end would never count as stalled.
type sentBody struct {
	io.ReadCloser
	store   *Store
	payload *payload
	sent    int64
}

func (b *sentBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sent += int64(n)
	if b.sent > b.payload.furthest.Load() && !b.store.uploadFailed.Load() {
		b.payload.furthest.Store(b.sent)
		b.store.Progress()
	}
	return n, err
}
