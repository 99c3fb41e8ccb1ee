package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func (s *stack) fill(prefix string, keys int, value string) {
	s.t.Helper()
	must.OK(s.t, each(keys, func(i int) error {
		return must.Err(s.client.Put(s.t.Context(), fmt.Sprintf("%s%05d", prefix, i), []byte(value)))
	}))
}

func (s *stack) count(prefix string) int {
	s.t.Helper()
	return int(must.In(s.t).Get(s.client.Range(s.t.Context(), client.Prefix(prefix), client.CountOnly())).Count)
}

func TestEveryDeleteCanBeUndone(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put(odd, "one key")
	s.put(odd+"2", "its neighbour")
	preview := b.follow(b.done(b.open(http.StatusOK, href("/delete", "key", odd))), "/undo")
	s.put(odd+"2", "changed")
	b.done(preview)
	if s.value(odd) != "one key" || s.value(odd+"2") != "changed" {
		t.Errorf("the key has %q, and its neighbour %q", s.value(odd), s.value(odd+"2"))
	}
	for prefix, tt := range map[string]struct {
		keys, bytes int
		says        string
	}{
		"/few/":   {3, 1, "in one transaction"},
		"/many/":  {2*api.MaxTxnOps + 1, 1, "257 keys. That takes several transactions"},
		"/large/": {3, api.MaxRequestBytes * 2 / 3, "more than 1 key. That takes several transactions"},
	} {
		value := strings.Repeat("v", tt.bytes)
		s.fill(prefix, tt.keys, value)
		preview := b.follow(b.done(b.open(http.StatusOK, href("/delete", "prefix", prefix))), "/undo")
		has(t, preview, tt.says)
		has(t, b.read(http.StatusOK, b.submit(preview)), fmt.Sprintf("Changed %d keys.", tt.keys))
		if s.count(prefix) != tt.keys || s.value(prefix+"00002") != value {
			t.Errorf("%s has %d of %d keys, or other values", prefix, s.count(prefix), tt.keys)
		}
	}
}

// The preview ends before the key that somebody writes after it.
func TestUndoInPartsKeepsLaterWrites(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.fill("/a/", 3, strings.Repeat("v", api.MaxRequestBytes*2/3))
	preview := b.follow(b.done(b.open(http.StatusOK, "/delete?prefix=%2Fa%2F")), "/undo")
	has(t, b.read(http.StatusConflict, b.submit(preview, "include-ephemeral", "on")), "Nothing was changed")
	s.put("/a/00001", "later")
	page := b.read(http.StatusConflict, b.submit(preview))
	has(t, page, "The undo did not finish", "at least 1 key")
	if s.value("/a/00001") != "later" {
		t.Fatal("the undo has overwritten a write that its preview did not know")
	}
	page = b.read(http.StatusOK, b.submit(page, "do", "preview"))
	b.done(page)
	if s.count("/a/") != 3 || s.value("/a/00001") != "later" {
		t.Errorf("%d keys, or the later write is lost", s.count("/a/"))
	}
}

// The preview of a large folder does not list the keys that were written after the delete.
func TestUndoOfADeleteKeepsNewerKeys(t *testing.T) {
	s := start(t)
	b := s.browser()
	const keys = api.MaxTxnOps + 2
	s.fill("/a/", keys, "old")
	deleted := b.done(b.open(http.StatusOK, "/delete?prefix=%2Fa%2F"))
	rewritten := fmt.Sprintf("/a/%05d", keys-1)
	s.put(rewritten, "later")
	s.put("/a/new", "later")
	b.done(b.follow(deleted, "/undo"))
	if s.count("/a/") != keys+1 || s.value(rewritten) != "later" {
		t.Errorf("%d keys, and %s has %q", s.count("/a/"), rewritten, s.value(rewritten))
	}
}

func TestUndoReadsTimesInTheBrowsersZone(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/a/k", "old")
	written := must.In(t).Get(s.client.Get(t.Context(), "/a/k")).Time
	s.put("/a/k", "new")
	page := b.open(http.StatusOK, "/undo?prefix=%2Fa%2F")
	for zone, offset := range map[string]time.Duration{"Asia/Kolkata": 330 * time.Minute, "": 0, "Nowhere/Known": 0} {
		typed := written.UTC().Add(offset).Format("2006-01-02 15:04:05.999999999")
		preview := b.read(http.StatusOK, b.submit(page, "to", typed, "zone", zone, "do", "preview"))
		has(t, preview, ">old<")
		if strings.Contains(preview, "does not know your browser") != (zone == "Nowhere/Known") {
			t.Errorf("%q: the note about an unknown zone is wrong", zone)
		}
	}
}

func TestUndoRestoresNeverExpiry(t *testing.T) {
	s := start(t)
	bucket := &kvpb.BucketSetRequest{Name: "b", Settings: &kvpb.BucketSettings{AllowTtl: true}}
	must.OK(t, s.client.Call(t.Context(), api.SubjectBucketSet, bucket, new(kvpb.BucketResponse)))
	permanent := &kvpb.BucketWriteRequest{Key: []byte("/b/permanent"), TtlMillis: -1}
	must.OK(t, s.client.Call(t.Context(), api.SubjectBucketWrite, permanent, new(kvpb.BucketWriteResponse)))
	b := s.browser()
	deleted := b.done(b.open(http.StatusOK, href("/delete", "key", "/b/permanent")))
	b.done(b.follow(deleted, "/undo"))
	must.Equal(t, must.In(t).Get(s.client.GetAt(t.Context(), "/b/permanent", client.Moment{})).NeverExpires, true)
}
