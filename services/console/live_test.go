package console

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

var (
	followed = regexp.MustCompile(`data-follow="([^"]*)"`)
	changed  = regexp.MustCompile(`<span class="what [^"]*">(\w+)</span><a class="name" href="[^"]*">([^<]*)</a>`)
)

// TestChanges: who follows a prefix gets each change below it once.
func TestChanges(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/a/0", "before")
	var got []string
	next := "/live?prefix=%2Fa%2F"
	look := func() {
		page := b.open(http.StatusOK, next)
		next = html.UnescapeString(followed.FindStringSubmatch(page)[1])
		matches := changed.FindAllStringSubmatch(page, -1)
		slices.Reverse(matches)
		for _, m := range matches {
			got = append(got, m[1]+" "+m[2])
		}
	}
	look()
	s.put("/a/1", "1")
	s.put("/b", "elsewhere")
	s.put("/a/1", "2")
	want := []string{"created /a/0", "created /a/1", "changed /a/1", "deleted /a/1"}
	s.remove("/a/1")
	for deadline := time.Now().Add(patience); len(got) < len(want) && time.Now().Before(deadline); {
		look()
	}
	look()
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	var last int64
	for i := range eventsMax + 1 {
		last = s.put(fmt.Sprintf("/a/many/%d", i), "")
	}
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if now, err := s.client.Sync(t.Context(), client.All()); err == nil && now.Published.Revision >= last {
			break
		}
	}
	has(t, b.open(http.StatusOK, next), "some were skipped", fmt.Sprintf(">/a/many/%d<", eventsMax))
	// Neither other keys nor large values displace the changes of a prefix.
	s.put("/large/first", "")
	for range 5 {
		s.put("/large/k", strings.Repeat("x", previewsBytes/4))
	}
	has(t, b.open(http.StatusOK, "/live?prefix=%2Fb"), "elsewhere")
	has(t, b.open(http.StatusOK, "/live?prefix=%2Flarge%2F"), ">/large/first<")
}

// TestLocks shows who holds a lock, and who waits for it.
func TestLocks(t *testing.T) {
	s := start(t)
	b := s.browser()
	if page := b.open(http.StatusOK, "/locks"); !strings.Contains(page, "no active locks") {
		t.Error(page)
	}
	s.put("/locks/job/config", "no contender")
	for _, who := range []string{"first", "second"} {
		lease, err := s.client.GrantLease(t.Context(), time.Hour)
		must.OK(t, err)
		s.put(fmt.Sprintf("/locks/job/%016x", uint64(lease.ID)), who, client.WithLease(lease.ID))
		s.put("/attached/"+who, "", client.WithLease(lease.ID))
	}
	page := b.open(http.StatusOK, "/locks")
	holds, waits := strings.Index(page, ">holder<"), strings.Index(page, ">waiter<")
	first, second := strings.Index(page, ">first<"), strings.Index(page, ">second<")
	if holds < 0 || holds > first || first > waits || waits > second || strings.Contains(page, "no contender") || strings.Count(page, "/attached/first") == 0 {
		t.Error(page)
	}
}

// A position or a confirmation from another store is not applied to this one.
func TestPagesOfAnotherStore(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/a/0", "")
	var page string
	for deadline := time.Now().Add(patience); !changed.MatchString(page) || !strings.Contains(page, "set up anew"); {
		page = b.open(http.StatusOK, "/live?prefix=%2Fa%2F&store=another&after=1")
		if time.Now().After(deadline) {
			t.Fatalf("it does not start again:\n%s", page)
		}
	}
	b.read(http.StatusConflict, b.submit(b.open(http.StatusOK, "/delete?prefix=%2Fa%2F"), "store", "another"))
}

// The keys below the lock's name exceed what one search reads.
func TestLockBehindManyKeys(t *testing.T) {
	s := start(t)
	b := s.browser()
	holder, _ := s.contend("/jobs", "first")
	for part := range 160 {
		txn := s.client.Txn()
		for i := range api.MaxTxnOps {
			txn.Then(client.Put(fmt.Sprintf("/jobs/-%d-%d", part, i), nil))
		}
		must.In(t).Get(txn.Commit(t.Context()))
	}
	waiter, _ := s.contend("/jobs", "second")
	has(t, b.open(http.StatusOK, "/locks"), ">first<", ">second<")
	has(t, b.open(http.StatusOK, "/locks?prefix=%2Fjobs%2F"), "the search is incomplete")
	has(t, b.open(http.StatusOK, href("/release", "key", holder)), "Release this lock?")
	has(t, b.open(http.StatusOK, href("/release", "key", waiter)), "Remove this waiter?")
}
