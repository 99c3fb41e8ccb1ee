package mux

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestBodyStaysWithinItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newRequestBody(io.NopCloser(strings.NewReader(strings.Repeat("x", 100))), 10)
		var read atomic.Int64
		done := make(chan error, 1)
		go func() {
			for ; ; read.Add(1) {
				if _, err := b.Read(make([]byte, 1)); err != nil {
					done <- err
					return
				}
			}
		}()
		for consumed := int64(0); consumed < 15; consumed += 5 {
			synctest.Wait()
			if read.Load() != consumed+11 {
				t.Errorf("read %d bytes after %d were consumed", read.Load(), consumed)
			}
			b.consume(5)
		}
		b.Close()
		if err := <-done; !errors.Is(err, http.ErrBodyReadAfterClose) {
			t.Errorf("after Close: %v", err)
		}
	})
}
