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
	must.In(t).Get(s.client.ChangeUsers(t.Context(), client.AddRole("r")))
	for _, tt := range []struct {
		target, warning string
		fields          []string
	}{
		{"/add-user", "ends with white space", []string{"name", "dave ", "no-password", "on"}},
		{"/add-role", "begins with white space", []string{"name", " shop"}},
		{"/grant?role=r", "not a wildcard", []string{"access", "read", "match", matchKey, "key", "/shop/*"}},
		{"/grant?role=r", "a single key here", []string{"access", "read", "match", matchKey, "key", "/shop/"}},
		{"/set-rule", "begins with white space", []string{"prefix", " /shop/", "versions", "2"}},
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

func TestDoubtfulPrefixNeedsTheCheckbox(t *testing.T) {
	s := start(t)
	b := s.browser()
	must.In(t).Get(s.client.ChangeUsers(t.Context(), client.AddRole("r")))
	for prefix, says := range map[string]string{"/app": "Enter &#34;/app/&#34;", "/": "contains no name", "/shop/*": "not a wildcard"} {
		for target, fields := range map[string][]string{
			"/grant?role=r": {"access", "read", "match", matchPrefix, "key", prefix},
			"/set-rule":     {"prefix", prefix, "versions", "2"},
			"/set-quota":    {"prefix", prefix, "keys", "10"},
		} {
			refused := b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, target), fields...))
			has(t, refused, says)
			b.done(refused, append(fields, "literal", "on")...) // a conflict if the refused form had changed something
		}
	}
	b.done(b.open(http.StatusOK, "/set-rule?prefix=%2Fapp"), "versions", "3")
	b.done(b.open(http.StatusOK, "/set-quota?prefix=%2Fapp"), "keys", "20")
	b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, "/set-quota?prefix=%2Fother"), "keys", "20"))

	endless := []string{"access", "read", "match", "range", "key", "/m"}
	b.done(b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, "/grant?role=r"), endless...)), append(endless, "literal", "on")...)

	s.put("/apple", "1")
	refused := b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, "/purge?prefix=%2Fapp")))
	b.done(refused, "literal", "on")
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
