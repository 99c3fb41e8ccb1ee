package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// lives writes a key, deletes it and writes it again, with other writes between.
func (s *stack) lives() {
	s.put("/k", "one")
	s.put("/other", "")
	s.put("/k", "two")
	s.remove("/k")
	s.put("/other", "")
	s.put("/k", "three")
	s.put("/other", "")
}

func (s *stack) remove(key string) {
	s.t.Helper()
	must.OK(s.t, must.Err(s.client.Delete(s.t.Context(), key)))
}

// TestPutBack gives a key an old value, unless somebody has written it since.
func TestPutBack(t *testing.T) {
	s := start(t)
	s.lives()
	b := s.browser()
	page := b.open(http.StatusOK, "/history?key=%2Fk&revision=4")
	for _, want := range []string{"two", "three", "one"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not show %s:\n%s", want, page)
		}
	}
	s.put("/k", "four")
	if got := b.read(http.StatusConflict, b.submit(page)); s.value("/k") != "four" || !strings.Contains(got, "Nothing was restored") {
		t.Errorf("it is %q:\n%s", s.value("/k"), got)
	}
	b.read(http.StatusSeeOther, b.submit(b.open(http.StatusOK, "/history?key=%2Fk&revision=4")))
	if got := s.value("/k"); got != "two" {
		t.Errorf("it is %q", got)
	}
	s.remove("/k")
	b.read(http.StatusSeeOther, b.submit(b.open(http.StatusOK, "/history?key=%2Fk&revision=2")))
	if got := s.value("/k"); got != "one" {
		t.Errorf("it is %q after it was deleted", got)
	}
}

// A restore of or over an ephemeral version needs confirmation, and never makes a permanent key.
func TestRestoreEphemeral(t *testing.T) {
	s := start(t)
	lease, err := s.client.GrantLease(t.Context(), time.Hour)
	must.OK(t, err)
	b := s.browser()
	form := func(revision int64) string {
		return b.open(http.StatusOK, fmt.Sprint("/history?key=%2Fk&revision=", revision))
	}
	restore := func(revision int64, want client.KeyValue) {
		t.Helper()
		page := form(revision)
		if !strings.Contains(page, `name="include-ephemeral"`) {
			t.Errorf("the page has no check box:\n%s", page)
		}
		b.read(http.StatusConflict, b.submit(page))
		b.read(http.StatusSeeOther, b.submit(page, "include-ephemeral", "on"))
		if kv, err := s.client.Get(t.Context(), "/k"); err != nil || string(kv.Value) != string(want.Value) || kv.Lease != want.Lease || kv.TTL != want.TTL {
			t.Errorf("revision %d is restored as %+v, %v", revision, kv, err)
		}
	}
	permanent, beat := s.put("/k", "permanent"), s.put("/k", "beat", client.WithTTL(time.Hour))
	leased := s.put("/k", "leased", client.WithLease(lease.ID))
	restore(permanent, client.KeyValue{Value: []byte("permanent"), Lease: lease.ID})
	s.remove("/k")
	restore(leased, client.KeyValue{Value: []byte("leased"), Lease: lease.ID})
	must.OK(t, must.Err(s.client.RevokeLease(t.Context(), lease.ID)))
	if page := b.read(http.StatusConflict, b.submit(form(leased), "include-ephemeral", "on")); !strings.Contains(page, "has ended") {
		t.Error(page)
	}
	restore(beat, client.KeyValue{Value: []byte("beat"), TTL: time.Hour})
}

// The history shows retained versions with their notes, and puts them back.
func TestRetainedHistory(t *testing.T) {
	s := start(t)
	must.OK(t, s.client.Retain(t.Context(), "/k", 10, 0))
	s.lives()
	must.OK(t, must.Err(s.client.Put(client.WithNote(t.Context(), "<b>why</b>"), "/k", []byte("four"))))
	must.OK(t, must.Err(s.client.Compact(t.Context(), s.put("/other", ""), false)))
	kv, err := s.client.Get(t.Context(), "/k")
	must.OK(t, err)
	b := s.browser() // a console that has not seen the changes happen
	for _, path := range []string{"/key?key=%2Fk", "/history?key=%2Fk"} {
		page := b.open(http.StatusOK, path)
		if !strings.Contains(page, kv.Time.UTC().Format(`datetime="`+time.RFC3339)) || !strings.Contains(page, "&lt;b&gt;why&lt;/b&gt;") || strings.Contains(page, "<b>why") {
			t.Errorf("%s lacks the time %v, or the note as text:\n%s", path, kv.Time, page)
		}
	}
	page := b.open(http.StatusOK, "/history?key=%2Fk&revision=4")
	if strings.Count(page, `class="preview"`) != 5 || strings.Contains(page, "no longer stored") {
		t.Errorf("want 5 versions, and revision 4 beside the one before:\n%s", page)
	}
	b.read(http.StatusSeeOther, b.submit(page))
	if got := s.value("/k"); got != "two" {
		t.Errorf("it is %q", got)
	}
}

func TestAgo(t *testing.T) {
	now := time.Now()
	for at, want := range map[time.Time]string{
		{}: "", now.Add(-50 * time.Hour): "2d 2h ago", now.Add(time.Hour): "in the future",
	} {
		if got := display.Ago(at); got != want {
			t.Errorf("%v: %q, want %q", at, got, want)
		}
	}
}

func TestHistoryOfAKeyThatItsRevisionCreatedAndDeleted(t *testing.T) {
	s := start(t)
	must.OK(t, must.Err(s.client.Txn().Then(client.Put("/k", []byte("brief")), client.DeleteRange(client.Interval("/k", ""))).Commit(t.Context())))
	if page := s.browser().open(http.StatusOK, "/history?key=%2Fk"); strings.Contains(page, "no longer stored") {
		t.Error(page)
	}
}
