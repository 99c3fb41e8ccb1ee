package page

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"sync"

	"github.com/kvorum/kvorum/services/console/internal/session"
)

// formID names the hidden field that holds a new random value each time a form is rendered.
const formID = "form-id"

// submissions gives each submitted form one effect. A repeat of a submission waits for the first one, and gets the same answer.
type submissions struct {
	mu    sync.Mutex
	all   map[submissionKey]*submission
	kept  []submissionKey // the finished ones, the oldest first
	bytes int             // of their answers
}

// submissionKey is a hash of a submission's session, URL and fields. So a form with other input is not a repeat.
type submissionKey [sha256.Size]byte

// submission is the http.ResponseWriter of the first submission of a form. It is immutable once done is closed.
type submission struct {
	done   chan struct{}
	status int
	header http.Header
	body   bytes.Buffer
}

func (s *submission) Header() http.Header         { return s.header }
func (s *submission) WriteHeader(status int)      { s.status = status }
func (s *submission) Write(p []byte) (int, error) { return s.body.Write(p) }

// size returns the bytes that an answer holds. A redirect has no body, but its URL can be as long as the request's.
func (s *submission) size() int { return s.body.Cap() + len(s.header.Get("Location")) }

// serve answers a submitted form. Unless it is a repeat, serve calls handle, with a request whose context does not end when the
// browser disconnects. handle reports whether it may have changed something. If not, a later repeat is handled anew.
func (all *submissions) serve(w http.ResponseWriter, r *http.Request, handle func(http.ResponseWriter, *http.Request) (acted bool)) {
	detached := r.WithContext(context.WithoutCancel(r.Context()))
	if r.PostForm.Get(formID) == "" { // not from a page, so a repeat cannot be recognised
		handle(w, detached)
		return
	}
	key := submissionKey(sha256.Sum256(fmt.Appendf(nil, "%q %q %s", session.KeyOf(r), r.URL.RequestURI(), r.PostForm.Encode())))
	s, first := all.begin(key)
	if first {
		func() {
			acted := false
			defer func() { all.finish(key, s, acted) }() // also after a panic, so that no repeat waits for ever
			acted = handle(s, detached)
		}()
	}
	select {
	case <-s.done:
	case <-r.Context().Done():
		return
	}
	maps.Copy(w.Header(), s.header.Clone())
	w.WriteHeader(cmp.Or(s.status, http.StatusInternalServerError))
	_, _ = w.Write(s.body.Bytes()) // fails only if the client has disconnected
}

func (all *submissions) begin(key submissionKey) (s *submission, first bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s = all.all[key]; s != nil {
		return s, false
	}
	if all.all == nil {
		all.all = map[submissionKey]*submission{}
	}
	s = &submission{done: make(chan struct{}), header: http.Header{}}
	all.all[key] = s
	return s, true
}

// finish releases the waiting repeats. It keeps the answer for later ones if keep is set, and drops the oldest answers to make room.
func (all *submissions) finish(key submissionKey, s *submission, keep bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	close(s.done)
	if !keep || s.size() > answersBytesMax {
		delete(all.all, key)
		return
	}
	all.kept, all.bytes = append(all.kept, key), all.bytes+s.size()
	for len(all.kept) > answersMax || all.bytes > answersBytesMax {
		oldest := all.kept[0]
		all.kept, all.bytes = all.kept[1:], all.bytes-all.all[oldest].size()
		delete(all.all, oldest)
	}
}
