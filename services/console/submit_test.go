package console

import (
	"context"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestActionOutlivesItsBrowser(t *testing.T) {
	s := start(t)
	b := s.browser()
	const keys = 2*api.MaxTxnOps + 1
	s.fill("/a/", keys, "v")
	preview := b.follow(b.done(b.open(http.StatusOK, "/delete?prefix=%2Fa%2F")), "/undo")
	closed := *b
	closed.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, disconnect := context.WithCancel(r.Context())
		disconnect()
		b.handler.ServeHTTP(w, r.WithContext(ctx))
	})
	closed.submit(preview)
	must.Equal(t, s.count("/a/"), keys)
	has(t, b.read(http.StatusOK, b.submit(preview)), "Changed 257 keys.")
}

func TestDeletingNothingSaysSo(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/a", "v")
	page := b.open(http.StatusOK, "/delete?key=%2Fa")
	s.remove("/a")
	has(t, b.read(http.StatusNotFound, b.submit(page)), "Nothing to delete")
}

// A second confirmation ignores the state of the target, but does not apply to another target of the same name.
func TestSecondConfirmationChecksTheIdentity(t *testing.T) {
	s := start(t)
	b := s.browser()
	create := func() {
		must.OK(t, s.client.Call(t.Context(), api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b", Settings: &kvpb.BucketSettings{}}, new(kvpb.BucketResponse)))
	}
	create()
	page := b.open(http.StatusOK, "/delete-bucket?name=b")
	lacks(t, page, "Continue although")
	must.OK(t, s.client.Call(t.Context(), api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "b"}, new(kvpb.BucketPurgeResponse)))
	create()
	lacks(t, b.read(http.StatusConflict, b.submit(page, "do", "force")), "Continue although")

	s.put("/k", "v")
	lacks(t, b.read(http.StatusConflict, b.submit(b.open(http.StatusOK, "/delete?key=%2Fk"), "store", "another", "do", "force")), "Continue although")
}
