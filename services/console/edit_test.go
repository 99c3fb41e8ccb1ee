package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// save saves what a page has shown for review.
func (b *browser) save(review *http.Response) {
	b.t.Helper()
	b.read(http.StatusSeeOther, b.submit(b.read(http.StatusOK, review), "do", "save"))
}

func TestEdit(t *testing.T) {
	s := start(t)
	b := s.browser()
	for _, tt := range []struct{ name, before, typed, after string }{
		{"text", "a\n b\n", "\r\n\r\nx\r\n", "\n\nx\n"},
		{"text that begins with an empty line", "\n\na", "", ""},
		{"lines as on Windows", "a\r\nb\r\n", "a\r\nc\r\n", "a\r\nc\r\n"},
		{"binary", "\x00\xff", "00 FF\r\n0a", "\x00\xff\n"},
		{"both line ends", "a\r\nb\n", "610d0a", "a\r\n"},
	} {
		s.put("/k", tt.before)
		page := b.open(http.StatusOK, "/edit?key=%2Fk")
		if got := b.read(http.StatusOK, b.submit(page)); !strings.Contains(got, "No differences") {
			t.Errorf("%s: opening it changes it:\n%s", tt.name, got)
		}
		b.save(b.submit(page, "value", tt.typed))
		if got := s.value("/k"); got != tt.after {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.after)
		}
	}
}

// TestEditKeepsWhatKeepsIt: a put would detach a key from its lease.
func TestEditKeepsWhatKeepsIt(t *testing.T) {
	s := start(t)
	b := s.browser()
	lease, err := s.client.GrantLease(t.Context(), time.Hour)
	must.OK(t, err)
	s.put("/leased", "1", client.WithLease(lease.ID))
	s.put("/timed", "1", client.WithTTL(90*time.Minute))
	for _, key := range []string{"/leased", "/timed"} {
		b.save(b.submit(b.open(http.StatusOK, "/edit?key="+url.QueryEscape(key)), "value", "2"))
	}
	leased, err := s.client.Get(t.Context(), "/leased")
	if err != nil || leased.Lease != lease.ID || string(leased.Value) != "2" {
		t.Errorf("%+v, %v", leased, err)
	}
	timed, err := s.client.Get(t.Context(), "/timed")
	if err != nil || timed.TTL != 90*time.Minute || string(timed.Value) != "2" {
		t.Errorf("%+v, %v", timed, err)
	}
	b.save(b.submit(b.open(http.StatusOK, "/edit?key=%2Ftimed"), "ttl", ""))
	if timed, err = s.client.Get(t.Context(), "/timed"); err != nil || timed.TTL != 0 {
		t.Errorf("%+v, %v", timed, err)
	}
}

// TestSomebodyWasFaster: nobody's change is lost, whenever the other one comes.
func TestSomebodyWasFaster(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/k", "one\n")
	page := b.open(http.StatusOK, "/edit?key=%2Fk")
	review := b.read(http.StatusOK, b.submit(page, "value", "mine\n"))
	s.put("/k", "theirs\n")
	for _, answer := range []*http.Response{
		b.submit(review, "do", "save"),           // after the review
		b.submit(page, "value", "mine\n"),        // before it
		b.submit(review, "do", "save", "id", ""), // under another id
	} {
		conflict := b.read(http.StatusConflict, answer)
		for _, want := range []string{"one", "theirs", "mine"} {
			if !strings.Contains(conflict, ">"+want+"<") {
				t.Errorf("the conflict does not show %s:\n%s", want, conflict)
			}
		}
		if got := s.value("/k"); got != "theirs\n" {
			t.Fatalf("it is %q", got)
		}
		review = conflict
	}
	// What was typed after the review was not reviewed.
	b.read(http.StatusOK, b.submit(review, "do", "save", "value", "unseen"))
	if s.value("/k") != "theirs\n" {
		t.Errorf("it is %q", s.value("/k"))
	}
	for range 2 { // the answer may not have arrived
		b.read(http.StatusSeeOther, b.submit(review, "do", "save"))
	}
	if kv, err := s.client.Get(t.Context(), "/k"); err != nil || string(kv.Value) != "mine\n" || kv.Version != 3 {
		t.Errorf("%+v, %v", kv, err)
	}
}

func TestNewKey(t *testing.T) {
	s := start(t)
	b := s.browser()
	page := b.open(http.StatusOK, "/edit?prefix=%2F%FF%2F")
	review := b.submit(page, "name", "é", "value", "1", "ttl", "90m")
	created := b.read(http.StatusOK, review)
	b.read(http.StatusSeeOther, b.submit(created, "do", "save"))
	kv, err := s.client.Get(t.Context(), "/\xff/é")
	if err != nil || string(kv.Value) != "1" || kv.TTL != 90*time.Minute {
		t.Errorf("%+v, %v", kv, err)
	}
	// The same name again: somebody has it.
	if got := b.read(http.StatusConflict, b.submit(page, "name", "é", "value", "2")); !strings.Contains(got, "This key already exists.") {
		t.Error(got)
	}
	for _, changes := range [][]string{{"name", "x", "ttl", "soon"}, {"name", "x", "revision", "x"}, {"name", "x", "hex", "1", "value", "0"}} {
		b.read(http.StatusBadRequest, b.submit(page, changes...))
	}
	b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, "/edit")))
}

func TestDelete(t *testing.T) {
	s := start(t)
	b := s.browser()
	for _, key := range []string{"/a/1", "/a/2", "/ab"} {
		s.put(key, "v")
	}
	page := b.open(http.StatusOK, "/delete?prefix=%2Fa%2F")
	if !strings.Contains(page, "Delete 2 keys?") {
		t.Error(page)
	}
	s.put("/a/3", "new")
	page = b.read(http.StatusConflict, b.submit(page))
	if !strings.Contains(page, "Delete 3 keys?") || s.value("/a/1") != "v" {
		t.Error(page)
	}
	b.read(http.StatusSeeOther, b.submit(page))
	if s.value("/a/1") != "gone" || s.value("/a/3") != "gone" || s.value("/ab") != "v" {
		t.Error("it deletes something else")
	}
	b.open(http.StatusNotFound, "/delete?prefix=%2Fa%2F")
	b.open(http.StatusBadRequest, "/delete")
}

// TestEditIsKept: what was typed comes back when it cannot be saved.
func TestEditIsKept(t *testing.T) {
	s := start(t)
	s.put("/db/a", "1")
	b := s.browser()
	page := b.open(http.StatusOK, "/edit?key=%2Fdb%2Fa")
	huge := strings.Repeat("x", 2<<20)
	review := b.read(http.StatusOK, b.submit(page, "value", huge))
	if kept := b.read(http.StatusBadGateway, b.submit(review, "do", "save")); !strings.Contains(kept, huge) || strings.Contains(kept, "Retry save") {
		t.Errorf("a value that is too large is lost:\n%.3000s", kept)
	}
	review = b.read(http.StatusOK, b.submit(page, "value", "typed for an hour"))
	s.enableUsers()
	b.open(http.StatusSeeOther, "/keys") // the console has noticed
	if kept := b.read(http.StatusUnauthorized, b.submit(review, "do", "save")); !strings.Contains(kept, "typed for an hour") || !strings.Contains(kept, "Retry save") {
		t.Errorf("it is lost with the login:\n%s", kept)
	}
}

// A conflict keeps the time to live, the note and the name, and broken JSON is pointed out.
func TestConflictKeepsWhatWasTyped(t *testing.T) {
	s := start(t)
	b := s.browser()
	lease, err := s.client.GrantLease(t.Context(), time.Hour)
	must.OK(t, err)
	for name, meanwhile := range map[string]func(){
		"changed": func() { s.put("/k", "[2]") },
		"leased":  func() { s.put("/k", "[2]", client.WithLease(lease.ID)) },
		"deleted": func() { s.remove("/k") },
	} {
		s.put("/k", "[1]")
		page := b.open(http.StatusOK, "/edit?key=%2Fk")
		has(t, b.read(http.StatusOK, b.submit(page, "value", "[1,]")), "Invalid JSON", "Save anyway")
		has(t, b.read(http.StatusOK, b.submit(page, "value", "[1,\x01", "do", "format")), "Invalid JSON", "[1,\x01")
		meanwhile()
		conflict := b.read(http.StatusConflict, b.submit(page, "value", "[3]", "ttl", "10m", "note", "why"))
		has(t, conflict, "will have a time to live of 10m")
		b.read(http.StatusSeeOther, b.submit(conflict, "do", "save"))
		if kv, err := s.client.Get(t.Context(), "/k"); err != nil || string(kv.Value) != "[3]" || kv.TTL != 10*time.Minute || kv.Lease != 0 || kv.Note != "why" {
			t.Errorf("%s: %+v, %v", name, kv, err)
		}
	}
}

func TestEditTakesATTLInDays(t *testing.T) {
	s := start(t)
	b := s.browser()
	b.save(b.submit(b.open(http.StatusOK, "/edit?prefix=%2F"), "name", "k", "value", "v", "ttl", "30d"))
	if kv := must.In(t).Get(s.client.Get(t.Context(), "/k")); kv.TTL != 30*24*time.Hour {
		t.Errorf("the TTL is %v", kv.TTL)
	}
}
