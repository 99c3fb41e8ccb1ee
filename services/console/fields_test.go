package console

import (
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestDoubtfulInputNeedsASecondClick(t *testing.T) {
	s := start(t)
	b := s.browser()
	must.Get(s.client.ChangeUsers(t.Context(), client.AddRole("r")))
	for _, tt := range []struct {
		target, warning string
		fields          []string
	}{
		{"/add-user", "ends with white space", []string{"name", "dave ", "no-password", "on"}},
		{"/add-role", "begins with white space", []string{"name", " shop"}},
		{"/grant?role=r", "not a wildcard", []string{"access", "read", "match", matchPrefix, "key", "/shop/*"}},
		{"/grant?role=r", "a single key here", []string{"access", "read", "match", matchKey, "key", "/shop/"}},
		{"/set-rule", "not a wildcard", []string{"prefix", "/shop/*", "versions", "2"}},
		{"/set-quota", "not a wildcard", []string{"prefix", "/shop/*", "keys", "10,000"}},
		{"/set-quota", "is read as 1500 MB", []string{"prefix", "/shop/", "bytes", "1,500 MB"}},
	} {
		page := b.read(http.StatusUnprocessableEntity, b.submit(b.open(http.StatusOK, tt.target), tt.fields...))
		has(t, page, tt.warning, " anyway</button>")
		b.done(page, tt.fields...) // a conflict if the first click had changed something
	}
	warned := b.read(http.StatusUnprocessableEntity, b.submit(b.open(http.StatusOK, "/add-role"), "name", "a "))
	b.read(http.StatusUnprocessableEntity, b.submit(warned, "name", "b "))
	has(t, b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, "/set-quota"), "prefix", "/a/", "bytes", "1,5 GiB")), "write 1.5 GiB")
	has(t, b.read(http.StatusOK, b.submit(b.open(http.StatusOK, "/edit?prefix=%2F"), "name", "k ", "value", "v")), "ends with white space", "Save anyway")
	has(t, b.read(http.StatusOK, b.submit(b.open(http.StatusOK, "/edit"), "name", "db.primary", "value", "v")), "looks like a NATS subject", "Save anyway")
}

func TestPagesOfferOnlyPermittedChanges(t *testing.T) {
	s := start(t)
	for _, folder := range []string{"/db/", "/own/"} {
		s.put(folder+"a", "1")
		s.put(folder+"a", "2")
		s.contend(folder+"lock", "holder")
	}
	s.enableUsers() // alice may read /db/
	root := s.loggedIn("root", "root")
	root.done(root.open(http.StatusOK, "/grant?role=db"), "access", "read and write", "match", matchPrefix, "key", "/own/")
	b := s.loggedIn("alice", "wonder")
	for folder, check := range map[string]func(*testing.T, string, ...string){"/db/": lacks, "/own/": has} {
		check(t, b.open(http.StatusOK, href("/key", "key", folder+"a")), "/edit?", "/delete?")
		check(t, b.open(http.StatusNotFound, href("/key", "key", folder+"none")), "/edit?")
		check(t, b.open(http.StatusOK, href("/keys", "prefix", folder)), "/edit?", "/undo?", "/delete?")
		check(t, b.open(http.StatusOK, href("/live", "prefix", folder)), "/undo?")
		check(t, b.open(http.StatusOK, href("/locks", "prefix", folder)), "/release?", "/revoke-lease?")
	}
	lacks(t, b.open(http.StatusOK, "/history?key=%2Fdb%2Fa&revision=2"), "Restore revision")
	b.open(http.StatusForbidden, "/edit?key=%2Fdb%2Fa")
}
