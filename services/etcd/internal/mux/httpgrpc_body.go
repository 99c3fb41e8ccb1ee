package mux

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// requestBody is a request body with flow control: reads block while they are more than a fixed number of bytes ahead of the messages
// that the gRPC handler has received. gRPC would otherwise buffer everything that a client sends to a blocked stream.
type requestBody struct {
	io.ReadCloser
	credit   atomic.Int64
	consumed wait.Signal
	closed   chan struct{}
	once     sync.Once
}

func newRequestBody(r io.ReadCloser, window int64) *requestBody {
	b := &requestBody{ReadCloser: r, consumed: wait.NewSignal(), closed: make(chan struct{})}
	b.credit.Store(window)
	return b
}

func (b *requestBody) Read(p []byte) (int, error) {
	for b.credit.Load() < 0 {
		select {
		case <-b.consumed:
		case <-b.closed:
			return 0, http.ErrBodyReadAfterClose
		}
	}
	n, err := b.ReadCloser.Read(p)
	b.credit.Add(-int64(n))
	return n, err
}

func (b *requestBody) consume(n int) {
	b.credit.Add(int64(n))
	b.consumed.Notify()
}

func (b *requestBody) Close() error {
	b.once.Do(func() { close(b.closed) })
	return b.ReadCloser.Close()
}
