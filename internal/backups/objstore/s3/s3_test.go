package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
)

func open(t testing.TB) *Store {
	s := must.In(t).Get(New(context.Background(), URL{s3test.Bucket, "a b+c/d%"}))
	s.Log = slog.New(slog.DiscardHandler)
	s.backoffMax = time.Millisecond
	return s
}

func get(ctx context.Context, s objstore.Store, name string) ([]byte, error) {
	r, err := s.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func random(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

// unfinished counts the uploads that are neither committed nor aborted.
func unfinished(t *testing.T, s objstore.Store) (n int) {
	t.Helper()
	must.OK(t, s.AbortUploads(t.Context(), func(string, time.Time) bool { n++; return false }))
	return n
}

func TestStoreContract(t *testing.T) {
	s3test.Use(t)
	ctx, large := t.Context(), random(partBytes+1)
	for _, s := range []objstore.Store{open(t), objstore.Dir(t.TempDir())} {
		for name, data := range map[string][]byte{"small": large[:100], "large": large} {
			winner, loser := must.In(t).Get(s.Create(ctx, name)), must.In(t).Get(s.Create(ctx, name))
			must.In(t).Get(winner.Write(data))
			must.In(t).Get(loser.Write(append([]byte("other"), data...)))
			if _, err := get(ctx, s, name); !errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("%s before the commit: %v", s.Path(name), err)
			}
			if first, second := winner.Commit(), loser.Commit(); first != nil || !errors.Is(second, fs.ErrExist) {
				t.Fatalf("two commits of %s: %v, %v", s.Path(name), first, second)
			}
			winner.Abandon()
			loser.Abandon()
			if _, err := s.Create(ctx, name); !errors.Is(err, fs.ErrExist) || !bytes.Equal(must.In(t).Get(get(ctx, s, name)), data) || unfinished(t, s) != 0 {
				t.Fatalf("%s is not the winner's alone: %v", s.Path(name), err)
			}
		}
		killed := must.In(t).Get(s.Create(ctx, "killed"))
		must.In(t).Get(killed.Write(large))
		if n := unfinished(t, s); n != 1 {
			t.Fatalf("%d unfinished uploads, want 1", n)
		}
		if err := s.AbortUploads(ctx, func(name string, _ time.Time) bool { return name == "killed" }); err != nil || unfinished(t, s) != 0 || killed.Commit() == nil {
			t.Fatalf("%s was not aborted: %v", s.Path("killed"), err)
		}
		killed.Abandon()
		must.OK(t, errors.Join(s.Remove(ctx, "large"), s.Remove(ctx, "large")))
		if got := fmt.Sprint(must.In(t).Get(s.List(ctx))); got != "[{small 100}]" {
			t.Errorf("%s has %s", s.Path(""), got)
		}
	}
}

func TestListHasAllPages(t *testing.T) {
	server, s := s3test.Use(t), open(t)
	const objects = 2100
	for i := range objects {
		must.OK(t, server.Backend.Put(fmt.Sprintf("%s%04d", s.prefix, i), []byte("x")))
	}
	for _, other := range []string{s.prefix + "below/x", strings.TrimSuffix(s.prefix, "/") + "2/x"} {
		must.OK(t, server.Backend.Put(other, []byte("x")))
	}
	if all := must.In(t).Get(s.List(t.Context())); len(all) != objects || all[objects-1].Name != "2099" {
		t.Fatalf("%d objects, want %d", len(all), objects)
	}
	server.Inject(s3test.When(func(r *http.Request) bool { return r.URL.Query().Has("continuation-token") }, s3test.Refuse(403, "AccessDenied")))
	if _, err := s.List(t.Context()); !errors.Is(err, objstore.ErrRemote) {
		t.Errorf("the second page fails: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.List(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
}

// once matches the first request that match does.
func once(match func(*http.Request) bool) func(*http.Request) bool {
	var done atomic.Bool
	return func(r *http.Request) bool { return match(r) && !done.Swap(true) }
}

func TestUploadUnderFaults(t *testing.T) {
	server, s, data := s3test.Use(t), open(t), random(partBytes+1)
	conditional := func(r *http.Request) bool { return r.Header.Get("If-None-Match") == "*" }
	for _, size := range []int{100, len(data)} {
		for name, fault := range map[string]s3test.Fault{
			"throttled":     s3test.When(once(func(r *http.Request) bool { return r.Method == http.MethodPut }), s3test.Refuse(503, "SlowDown")),
			"lost response": s3test.When(once(conditional), s3test.LoseResponse),
			"no conditions": s3test.When(conditional, s3test.Refuse(501, "NotImplemented")),
			"write only":    s3test.When(func(r *http.Request) bool { return r.Method == http.MethodHead }, s3test.Refuse(403, "AccessDenied")),
		} {
			server.Inject(fault)
			s := open(t) // a store remembers that there are no conditions
			if err := objstore.Put(t.Context(), s, name, data[:size]); err != nil || !bytes.Equal(must.In(t).Get(get(t.Context(), s, name)), data[:size]) {
				t.Errorf("%s, %d bytes: %v", name, size, err)
			}
			s.Remove(t.Context(), name)
		}
	}
	server.Inject(s3test.When(func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "1" }, s3test.Refuse(403, "AccessDenied")))
	if err := objstore.Put(t.Context(), s, "partial", data); !errors.Is(err, objstore.ErrRemote) || len(must.In(t).Get(s.List(t.Context()))) != 0 || unfinished(t, s) != 0 {
		t.Errorf("a part is refused: %v", err)
	}
}

func TestDownloadResumes(t *testing.T) {
	server, s, data := s3test.Use(t), open(t), random(100_000)
	must.OK(t, objstore.Put(t.Context(), s, "x", data))
	server.Inject(s3test.CutReply(15_000))
	if got, err := get(t.Context(), s, "x"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	s.outageMax = 10 * time.Millisecond
	server.Inject(s3test.CutReply(0))
	if _, err := get(t.Context(), s, "x"); !errors.Is(err, objstore.ErrRemote) || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("an outage must not look like a truncated object: %v", err)
	}
}

func TestListingSkipsAnOldLockObject(t *testing.T) {
	server, s := s3test.Use(t), open(t)
	must.OK(t, server.Backend.Put(s.prefix+lockName, []byte("{}")))
	must.Equal(t, len(must.In(t).Get(s.List(t.Context()))), 0)
}

func TestInvalidLocations(t *testing.T) {
	for _, location := range []string{"s3://", "s3:///x", "s3://key:hunter2@bucket/x", "s3://key:hunter2/more@bucket", "s3://bucket//x", "s3://bucket/../x", "s3://bucket/\xff"} {
		if _, err := ParseURL(location); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", location, err)
		}
	}
	s3test.Use(t)
	for _, endpoint := range []string{"127.0.0.1:1", "ftp://127.0.0.1:1", "http://key:hunter2@127.0.0.1:1"} {
		t.Setenv("AWS_ENDPOINT_URL_S3", endpoint)
		if _, err := New(t.Context(), URL{Bucket: "bucket"}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", endpoint, err)
		}
	}
}
