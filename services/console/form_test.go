package console

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// odd is a name with everything that means something in markup or in a URL.
const odd = `<i a="b">&'%2F+?#/..`

func has(t *testing.T, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(page, part) {
			t.Fatalf("the page lacks %q:\n%.6000s", part, page)
		}
	}
}

func lacks(t *testing.T, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(page, part) {
			t.Fatalf("the page has %q:\n%.6000s", part, page)
		}
	}
}

// follow opens the first link of a page to a path.
func (b *browser) follow(page, path string) string {
	b.t.Helper()
	m := regexp.MustCompile(`href="(` + path + `[?][^"]*)"`).FindStringSubmatch(page)
	if m == nil {
		b.t.Fatalf("there is no link to %s:\n%s", path, page)
	}
	page = b.open(http.StatusOK, html.UnescapeString(m[1]))
	lacks(b.t, page, "<i a=")
	return page
}

var continueLink = regexp.MustCompile(`href="([^"]*)">Continue<`)

// done submits a form that must succeed, and opens the page that it leads to.
func (b *browser) done(page string, changes ...string) string {
	b.t.Helper()
	resp := b.submit(page, changes...)
	next := resp.Header.Get("Location")
	if resp.StatusCode == http.StatusOK { // an undo has a count, or a busy node has not confirmed a change of users in time
		notice := b.read(http.StatusOK, resp)
		has(b.t, notice, "<h1>Done</h1>")
		next = html.UnescapeString(continueLink.FindStringSubmatch(notice)[1])
	} else {
		b.read(http.StatusSeeOther, resp)
	}
	if resp.Header.Get("Set-Cookie") != "" {
		b.cookie, _, _ = strings.Cut(resp.Header.Get("Set-Cookie"), ";")
	}
	page = b.open(http.StatusOK, next)
	lacks(b.t, page, "<i a=")
	return page
}

func (s *stack) loggedIn(user, password string) *browser {
	s.t.Helper()
	b := s.browser()
	b.done(b.open(http.StatusOK, "/login?next=%2Fusers"), "user", user, "password", password)
	return b
}

func (s *stack) contend(name, who string) (key string, lease int64) {
	s.t.Helper()
	l, err := s.client.GrantLease(s.t.Context(), time.Hour)
	must.OK(s.t, err)
	key = name + "/" + display.LeaseName(l.ID)
	s.put(key, who, client.WithLease(l.ID))
	return key, l.ID
}

// Every form is refused by a read-only console and from other sites, and keeps its fields without a login.
func TestEveryForm(t *testing.T) {
	t.Parallel()
	open := func(cfg Config) *browser { // none of this reaches the cluster
		return (&stack{t: t, cfg: cfg}).browser()
	}
	readOnly, crossSite := open(Config{Listen: "0.0.0.0:0", ReadOnly: true}), open(Config{Listen: "0.0.0.0:0"})
	loggedOut := open(Config{Listen: "0.0.0.0:0"})
	crossSite.header.Set("Sec-Fetch-Site", "cross-site")
	for path, f := range forms {
		typed := url.Values{"seen": {"state"}}
		for _, x := range f.Fields {
			typed.Set(x.Name, "typed-"+x.Name+odd)
		}
		crossSite.read(http.StatusForbidden, crossSite.do(http.MethodPost, path, typed))
		lacks(t, readOnly.read(http.StatusUnauthorized, readOnly.do(http.MethodPost, path, typed)), `class="fields"`)
		page := loggedOut.read(http.StatusUnauthorized, loggedOut.do(http.MethodPost, path, typed))
		lacks(t, page, "<i a=")
		has(t, page, `value="state"`)
		for _, x := range f.Fields {
			switch x.Type {
			case fieldPassword:
				lacks(t, page, "typed-"+x.Name)
			case fieldCheckbox:
				has(t, page, `name="`+x.Name+`" checked`)
			default:
				has(t, html.UnescapeString(page), typed.Get(x.Name))
			}
		}
		if to := loggedOut.do(http.MethodGet, path, nil).Header.Get("Location"); nextOf(httptest.NewRequest(http.MethodGet, to, nil)) != path {
			t.Errorf("a login does not return to %s: %s", path, to)
		}
	}
}

func TestUsersAndRoles(t *testing.T) {
	s := start(t)
	b := s.browser()
	page := b.done(b.open(http.StatusOK, "/add-role"), "name", odd)
	grant := b.follow(page, "/grant")
	b.read(http.StatusBadRequest, b.submit(grant, "access", "write", "match", matchPrefix))                                           // not all keys by mistake
	b.read(http.StatusBadRequest, b.submit(b.open(http.StatusOK, href("/grant", "role", odd, "access", "write", "match", matchAll)))) // nor by a link
	page = b.done(grant, "access", "write", "match", matchPrefix, "key", odd)
	b.read(http.StatusConflict, b.submit(grant, "access", "read", "match", matchAll))
	role, err := s.client.Role(t.Context(), odd)
	if p := role.GetPermissions(); err != nil || len(p) != 1 || p[0].GetAccess() != client.MayWrite || string(p[0].GetRangeEnd()) != endOf(odd) {
		t.Fatalf("%v, %v", role, err)
	}
	has(t, b.done(b.follow(page, "/revoke-access")), "no permissions")

	add := b.open(http.StatusOK, "/add-user")
	b.read(http.StatusBadRequest, b.submit(add, "name", odd))
	b.read(http.StatusBadRequest, b.submit(add, "name", odd, "password", "a", "repeated", "b"))
	deleteRole := b.follow(b.open(http.StatusOK, "/roles"), "/delete-role")
	users := b.done(add, "name", odd, "no-password", "on", "roles", odd)
	has(t, b.read(http.StatusConflict, b.submit(add, "name", odd, "no-password", "on")), "name is in use")
	deleteRole = b.read(http.StatusConflict, b.submit(deleteRole)) // it has got a user
	limits := b.follow(users, "/set-limits")
	b.done(b.follow(b.done(limits, "rate", "500", "write-rate", "1MiB"), "/set-limits"), "leases", "3")
	b.read(http.StatusConflict, b.submit(limits, "rate", "1"))
	if u, err := s.client.User(t.Context(), odd); err != nil || u.GetLimits().GetRate() != 500 || u.GetLimits().GetWriteRate() != 1<<20 || u.GetLimits().GetLeases() != 3 {
		t.Fatalf("%v, %v", u, err)
	}
	deleteUser := b.follow(users, "/delete-user")
	b.done(b.follow(users, "/set-roles"), "roles", rootRole)
	if u, err := s.client.User(t.Context(), odd); err != nil || !slices.Equal(u.GetRoles(), []string{rootRole}) {
		t.Fatalf("%v, %v", u, err)
	}
	has(t, b.done(b.read(http.StatusConflict, b.submit(deleteUser))), "There are no users")
	has(t, b.done(b.read(http.StatusConflict, b.submit(deleteRole))), "There are no roles")
}

func TestRestrictedUser(t *testing.T) {
	s := start(t)
	s.put("/db/a", "needle")
	s.put("/one", "needle")
	s.put("/secret", "needle")
	key, lease := s.contend("/db/lock", "mine")
	s.put("/secret/attached", "", client.WithLease(lease))
	s.contend("/secret/lock", "theirs")
	_, err := s.client.ChangeUsers(t.Context(), client.AddRole("one"), client.GrantSpan("one", client.MayRead, client.Key("/one")))
	must.OK(t, err)
	s.enableUsers()
	root := s.loggedIn("root", "root")
	root.read(http.StatusSeeOther, root.do(http.MethodPost, "/set-roles?user=alice", url.Values{
		"roles": {"db", "one"}, "seen": {inputTag.FindStringSubmatch(root.open(http.StatusOK, "/set-roles?user=alice"))[2]},
	}))
	b := s.loggedIn("alice", "wonder")
	for target, parts := range map[string][]string{
		"/live": {">/db/a<", ">/one<"}, "/locks": {">/db/lock<", ">mine<"}, "/keys?text=NEED&values=on": {"2 matches"},
		"/live?prefix=%2Fs": {"No recent changes"}, "/users": {">alice<"}, "/roles": {"read the prefix /db/"}, "/buckets": {"no buckets that you may"},
	} {
		page := b.open(http.StatusOK, target)
		has(t, page, parts...)
		lacks(t, page, "secret", ">root<", "/delete-", "/retention", "/clients")
	}
	next := html.UnescapeString(followed.FindStringSubmatch(b.open(http.StatusOK, "/live"))[1])
	root.save(root.submit(root.open(http.StatusOK, "/edit?key=%2Fone"), "value", "later"))
	for deadline := time.Now().Add(patience); !strings.Contains(b.open(http.StatusOK, next), "later"); {
		if time.Now().After(deadline) {
			t.Fatal("a change of the second range does not appear")
		}
	}
	has(t, b.read(http.StatusForbidden, b.submit(b.open(http.StatusOK, href("/release", "key", key)), "note", "typed")), "typed")

	password := b.open(http.StatusOK, "/set-login?user=alice")
	b.read(http.StatusForbidden, b.submit(password, "current", "wrong", "password", "new", "repeated", "new"))
	has(t, b.done(password, "current", "wonder", "password", "new", "repeated", "new"), ">alice<") // still logged in
}

func TestBucketsAndRetention(t *testing.T) {
	s := start(t)
	b := s.browser()
	settings := func() *kvpb.BucketSettings {
		var resp kvpb.BucketResponse
		if err := s.client.Call(t.Context(), api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "b"}, &resp); !errors.Is(err, client.ErrNotFound) {
			must.OK(t, err)
		}
		return resp.GetBucket().GetSettings()
	}
	add := b.open(http.StatusOK, "/set-bucket")
	for _, bad := range [][]string{{"name", odd}, {"history", "65"}, {"history", "-1"}, {"ttl", "soon"}, {"ttl", "1.0005s"}, {"max-value", "much"}} {
		b.read(http.StatusBadRequest, b.submit(add, append([]string{"name", "b"}, bad...)...))
		if settings() != nil {
			t.Fatalf("%q made a bucket", bad)
		}
	}
	list := b.done(add, "name", "b", "history", "5", "ttl", "30d", "max-value", "1025", "max-bytes", "1MiB")
	edit, remove := b.follow(list, "/set-bucket"), b.follow(list, "/delete-bucket")
	b.done(edit, "history", "7")
	b.read(http.StatusConflict, b.submit(edit, "history", "1"))
	if got := settings(); got.GetHistory() != 7 || display.Millis(got.GetTtlMillis()) != 30*24*time.Hour || got.GetMaxValueBytes() != 1025 || got.GetMaxBytes() != 1<<20 {
		t.Fatal(got)
	}
	must.OK(t, s.client.Call(t.Context(), api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte("/b/k")}, new(kvpb.BucketWriteResponse)))
	b.done(b.read(http.StatusConflict, b.submit(remove)))
	if settings() != nil || s.value("/b/k") != "gone" {
		t.Fatal("the bucket is still there")
	}

	add = b.open(http.StatusOK, "/set-rule")
	list = b.done(add, "prefix", odd, "versions", "9", "for", "2d")
	has(t, b.read(http.StatusConflict, b.submit(add, "prefix", odd, "versions", "1")), "9 versions, for 2d", "Edit that rule") // not replaced unseen
	remove = b.follow(list, "/remove-rule")
	b.done(b.follow(list, "/set-rule"), "versions", "3")
	if rules, err := s.client.RetentionRules(t.Context()); err != nil || len(rules) != 1 || rules[0].Prefix != odd || rules[0].Versions != 3 || rules[0].For != 48*time.Hour {
		t.Fatalf("%+v, %v", rules, err)
	}
	s.put(odd, "1")
	purge := b.follow(list, "/purge")
	s.put(odd, "2")
	purge = b.read(http.StatusConflict, b.submit(purge))
	has(t, b.read(http.StatusOK, b.submit(purge)), "Purged 1 retained version. Within a minute")
	has(t, b.done(b.read(http.StatusConflict, b.submit(remove))), "no retention rules")

	s.cfg.ReadOnly = true
	b = s.browser()
	for path := range forms {
		b.open(http.StatusForbidden, path)
		b.read(http.StatusForbidden, b.do(http.MethodPost, path, url.Values{}))
	}
	lacks(t, b.open(http.StatusOK, "/retention"), "/set-rule")
}

func TestBucketKeepsSettingsWithoutAField(t *testing.T) {
	s := start(t)
	b := s.browser()
	for name, want := range map[string]*kvpb.BucketSettings{
		"plain":  {},
		"config": {Config: []byte(`{"owner":"me"}`)},
		"marker": {ExpiryMarkerMillis: 5000, MarkerMillis: 9000},
		"short":  {ExpiryMarkerMillis: 500, AllowTtl: true},
	} {
		var resp kvpb.BucketResponse
		must.OK(t, s.client.Call(t.Context(), api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: name, Settings: want}, &resp))
		b.done(b.open(http.StatusOK, "/set-bucket?name="+name), "history", "7")
		must.OK(t, s.client.Call(t.Context(), api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: name}, &resp))
		want.History = 7
		if !proto.Equal(resp.GetBucket().GetSettings(), want) {
			t.Errorf("%s: got %v, want %v", name, resp.GetBucket().GetSettings(), want)
		}
	}
}

func TestQuotas(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put(odd+"1", "")
	s.put(odd+"2", "")
	add := b.open(http.StatusOK, "/set-quota")
	b.read(http.StatusBadRequest, b.submit(add, "prefix", odd))
	b.read(http.StatusBadRequest, b.submit(add, "prefix", odd, "keys", "1", "bytes", "9EiB"))
	list := b.done(add, "prefix", odd, "keys", "5", "bytes", "1GiB")
	b.read(http.StatusConflict, b.submit(add, "prefix", odd, "keys", "1")) // not replaced unseen
	remove := b.follow(list, "/remove-quota")
	has(t, b.done(b.follow(list, "/set-quota"), "keys", "1"), "2 of 1 (200%)", "Above the quota")
	if all, err := s.client.Quotas(t.Context()); err != nil || len(all) != 1 || all[0].Prefix != odd || all[0].Limit != (client.QuotaAmounts{Bytes: 1 << 30, Keys: 1}) {
		t.Fatalf("%+v, %v", all, err)
	}
	has(t, b.done(b.read(http.StatusConflict, b.submit(remove))), "no quotas")
}

func TestCloseClient(t *testing.T) {
	s := start(t)
	b := s.browser()
	closed := make(chan struct{})
	nc, err := nats.Connect(s.cfg.NATS, nats.Name("<i a=culprit"), nats.NoReconnect(), nats.Timeout(patience), nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	must.OK(t, err)
	defer nc.Close()
	has(t, b.open(http.StatusOK, "/usage"), `<a href="/clients"><span class="line">(anonymous)`)
	_, row, _ := strings.Cut(b.open(http.StatusOK, "/clients"), "culprit")
	page := b.follow(row, "/close")
	has(t, page, "culprit")
	b.read(http.StatusConflict, b.submit(page, "seen", "another connection with this id"))
	must.OK(t, nc.FlushTimeout(patience))
	b.read(http.StatusSeeOther, b.submit(page))
	select {
	case <-closed:
	case <-time.After(patience):
		t.Fatal("it is still connected")
	}
}

func TestHoldersOfSemaphore(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.contend("/job/slots", "limit=2 first")
	second, _ := s.contend("/job/slots", "limit=2 second")
	third, _ := s.contend("/job/slots", "limit=2 third")
	page := b.open(http.StatusOK, "/locks")
	for text, want := range map[string]int{">holder<": 2, ">Release<": 2, ">waiter<": 1, ">Remove<": 1} {
		if got := strings.Count(page, text); got != want {
			t.Errorf("%d times %s, want %d", got, text, want)
		}
	}
	waiter := b.open(http.StatusOK, href("/release", "key", third))
	has(t, waiter, "Remove this waiter?")
	s.remove(second)
	has(t, b.read(http.StatusConflict, b.submit(waiter)), "Release this lock?")
}

func TestCountdownContinues(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/beat", "up", client.WithTTL(time.Hour))
	waittest.Until(t, "less than the whole time to live", func() bool {
		page := b.open(http.StatusOK, href("/key", "key", "/beat"))
		return strings.Contains(page, `data-left="3`) && !strings.Contains(page, `data-left="3600000"`)
	})
}

func TestRevoke(t *testing.T) {
	s := start(t)
	b := s.browser()
	first, lease := s.contend(odd, "first")
	second, _ := s.contend(odd, "second")
	holder, waiter := b.follow(b.open(http.StatusOK, "/locks"), "/release"), b.open(http.StatusOK, href("/release", "key", second))
	has(t, waiter, "Remove this waiter?")
	s.remove(first)
	s.put(first, "again", client.WithLease(lease)) // the same key with another fence
	b.read(http.StatusConflict, b.submit(holder))
	has(t, b.read(http.StatusConflict, b.submit(waiter)), "Release this lock?")
	b.done(b.follow(b.open(http.StatusOK, "/locks"), "/release"), "note", "stuck")
	if s.value(second) != "gone" || s.value(first) != "again" {
		t.Fatal("it released something else")
	}
	has(t, b.open(http.StatusOK, "/live"), "stuck")

	revoke := b.open(http.StatusOK, href("/revoke-lease", "id", display.LeaseName(lease)))
	s.put("/unseen", "v", client.WithLease(lease))
	has(t, b.read(http.StatusBadRequest, b.submit(b.read(http.StatusConflict, b.submit(revoke)), "note", strings.Repeat("n", api.MaxNoteBytes+1))), "nnn", "/unseen")
	b.done(b.read(http.StatusConflict, b.submit(revoke)))
	if s.value("/unseen") != "gone" {
		t.Fatal("the lease is still there")
	}
	b.read(http.StatusNotFound, b.submit(revoke))
}

func TestUndo(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/a/changed", "old")
	then := fmt.Sprint(s.put("/a/deleted", "was"))
	s.put("/a/changed", "new")
	s.remove("/a/deleted")
	s.put("/a/added", "x")
	s.put("/a/heartbeat", "1", client.WithTTL(time.Hour))
	s.put("/ab", "outside")
	page := b.open(http.StatusOK, "/undo?prefix=%2Fa%2F")
	b.read(http.StatusBadRequest, b.submit(page, "to", "recently", "do", "preview"))
	has(t, b.read(http.StatusOK, b.submit(page, "to", display.Thousands("000"+then), "do", "preview")), "changes 3 keys")
	b.read(http.StatusConflict, b.submit(page, "to", then)) // not without a preview
	page = b.read(http.StatusOK, b.submit(page, "to", then, "note", "why", "do", "preview"))
	has(t, page, "changes 3 keys", "Skipped: 1 key", ">old<")
	s.put("/a/changed", "newer")
	page = b.read(http.StatusConflict, b.submit(page))
	has(t, b.read(http.StatusConflict, b.submit(page, "include-ephemeral", "on")), "changes 4 keys")
	s.put("/a/heartbeat", "2", client.WithTTL(time.Hour))
	b.done(page)
	for key, want := range map[string]string{"/a/changed": "old", "/a/deleted": "was", "/a/added": "gone", "/a/heartbeat": "2", "/ab": "outside"} {
		if got := s.value(key); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	has(t, b.follow(b.open(http.StatusOK, "/live?prefix=%2Fa%2F"), "/undo"), ">newer<")
	has(t, b.open(http.StatusOK, "/key?key=%2Fa%2Fchanged"), "why")
}
