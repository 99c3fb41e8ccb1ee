package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
)

func isAny(*http.Request) bool      { return true }
func isCommit(r *http.Request) bool { return r.Header.Get("If-None-Match") == "*" }

// denying refuses the requests whose method is in a list, and applies a fault to the others.
func denying(methods string, f s3test.Fault) s3test.Fault {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(methods, r.Method) {
			s3test.Refuse(http.StatusForbidden, "AccessDenied")(w, r, next)
		} else {
			f(w, r, next)
		}
	}
}

func TestCommittedObjectExists(t *testing.T) {
	server, large := s3test.Use(t), random(partBytes+1)
	truncate := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.Header.Del("Content-Md5")
		r.Body, r.ContentLength = io.NopCloser(io.LimitReader(r.Body, 5)), 5
		next.ServeHTTP(w, r)
	}
	for name, c := range map[string]struct {
		data   []byte
		denied string
		fault  s3test.Fault
		saved  bool
	}{
		"no result":               {large, "", s3test.Pretend(xml.Header + "  "), true},
		"no result, write only":   {large, "HEAD GET", s3test.Pretend(xml.Header + "  "), true},
		"half a result":           {large, "", s3test.CutReply(80), true},
		"page of a proxy":         {large, "", s3test.Pretend("<html></html>"), false},
		"dropped":                 {large[:9], "", s3test.Pretend(""), false},
		"dropped, write and list": {large[:9], "HEAD", s3test.Pretend(""), false},
		"truncated":               {large[:9], "", truncate, false},
	} {
		server.Inject(denying(c.denied, s3test.When(once(isCommit), c.fault)))
		s := open(t)
		err := objstore.Put(t.Context(), s, name, c.data)
		stored, _ := server.Backend.Get(s.prefix + name)
		if c.saved && (err != nil || !bytes.Equal(stored, c.data)) || !c.saved && !errors.Is(err, objstore.ErrRemote) {
			t.Errorf("%s: %d bytes are stored: %v", name, len(stored), err)
		}
	}
}

func TestCutListingIsRepeated(t *testing.T) {
	server, s := s3test.Use(t), open(t)
	must.OK(t, objstore.Put(t.Context(), s, "x", []byte("x")))
	for n := 0; n < 600; n += 13 {
		server.Inject(s3test.When(once(isAny), s3test.CutReply(n)))
		if all, err := s.List(t.Context()); len(all) != 1 || err != nil {
			t.Errorf("cut after %d bytes: %v, %v", n, all, err)
		}
	}
}

func TestOutageIsOutlasted(t *testing.T) {
	server, s, data := s3test.Use(t), open(t), random(3000)
	var log bytes.Buffer
	s.Log = slog.New(slog.NewTextHandler(&log, nil))
	var requests atomic.Int64
	// Each kind of request fails more often than the SDK repeats it, and each download breaks.
	server.Inject(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != http.MethodHead && requests.Add(1)%(2*attemptsMax+1) != 0 {
			s3test.Refuse(http.StatusServiceUnavailable, "ServiceUnavailable")(w, r, next)
		} else {
			s3test.CutReply(1000)(w, r, next)
		}
	})
	must.OK(t, objstore.Put(t.Context(), s, "x", data))
	if !bytes.Equal(must.In(t).Get(get(t.Context(), s, "x")), data) || !strings.Contains(log.String(), "waiting for the object store") {
		t.Errorf("the object differs, or the wait is not in the log:\n%s", &log)
	}
}

func TestStoreThatNeverAnsweredIsNotAwaited(t *testing.T) {
	var requests atomic.Int64
	s3test.Use(t).Inject(s3test.When(func(*http.Request) bool { return requests.Add(1) <= attemptsMax }, s3test.LoseResponse))
	if _, err := open(t).List(t.Context()); !errors.Is(err, objstore.ErrRemote) {
		t.Errorf("after %d requests: %v", requests.Load(), err)
	}
}

func TestOnlyNewBytesAreProgress(t *testing.T) {
	server, s := s3test.Use(t), open(t)
	var calls atomic.Int64
	s.Progress, s.outageMax = func() { calls.Add(1) }, 0
	server.Inject(s3test.When(isCommit, s3test.Refuse(http.StatusServiceUnavailable, "SlowDown")))
	for range 2 {
		if err := objstore.Put(t.Context(), s, "x", []byte("x")); err == nil || calls.Load() != 1 {
			t.Errorf("progress was reported %d times, want 1: %v", calls.Load(), err)
		}
	}
}

func TestEndpointWithAPath(t *testing.T) {
	s3test.Use(t).Inject(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		http.StripPrefix("/storage/v1", next).ServeHTTP(w, r)
	})
	endpoint := os.Getenv("AWS_ENDPOINT_URL_S3")
	for _, path := range []string{"/storage/v1", "/storage/v1/"} {
		t.Setenv("AWS_ENDPOINT_URL_S3", endpoint+path)
		s := open(t)
		must.OK(t, objstore.Put(t.Context(), s, "x", []byte(path)))
		if string(must.In(t).Get(get(t.Context(), s, "x"))) != path || len(must.In(t).Get(s.List(t.Context()))) != 1 {
			t.Errorf("%s: the object is not read or listed", path)
		}
		must.OK(t, s.Remove(t.Context(), "x"))
	}
}

func TestFailureBesideOtherUploadsIsNoOutage(t *testing.T) {
	server, s := s3test.Use(t), open(t)
	var attempts atomic.Int64
	isBase := func(r *http.Request) bool { return isCommit(r) && strings.HasSuffix(r.URL.Path, "/base") }
	server.Inject(s3test.When(isBase, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		n := attempts.Add(1)
		if n > 3*attemptsMax {
			next.ServeHTTP(w, r)
			return
		}
		if err := objstore.Put(r.Context(), s, fmt.Sprint("segment", n), []byte("x")); err != nil {
			t.Error(err)
		}
		s3test.Refuse(http.StatusBadGateway, "BadGateway")(w, r, next)
	}))
	if err := objstore.Put(t.Context(), s, "base", []byte("x")); !errors.Is(err, objstore.ErrRemote) {
		t.Errorf("after %d attempts: %v", attempts.Load(), err)
	}
}
