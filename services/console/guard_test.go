package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// TestOtherSites: what other sites have a browser send changes nothing, and their names do
// not lead here.
func TestOtherSites(t *testing.T) {
	s := start(t)
	s.put("/k", "v")
	b := s.browser()
	page := b.open(http.StatusOK, "/delete?key=%2Fk")
	for _, header := range []http.Header{
		{"Sec-Fetch-Site": {"cross-site"}}, {"Sec-Fetch-Site": {"same-site"}},
		{"Origin": {"http://example.com"}}, {"Origin": {"null"}}, {"Origin": {"http://127.0.0.1:4281"}},
	} {
		b.header = header
		b.read(http.StatusForbidden, b.submit(page))
		if s.value("/k") != "v" {
			t.Fatalf("%v: deleted", header)
		}
	}
	for host, status := range map[string]int{
		"localhost:4280": http.StatusOK, "[::1]:4280": http.StatusOK, "127.0.0.1": http.StatusOK,
		"example.com:4280": http.StatusMisdirectedRequest, "127.0.0.1.example.com": http.StatusMisdirectedRequest, "10.0.0.1:4280": http.StatusMisdirectedRequest,
	} {
		b.header = http.Header{"Host": {host}}
		b.open(status, "/keys")
	}
}

// A proxy on the console's machine connects from loopback, and can send a loopback host name, whoever is behind it.
func TestForwardedRequestsNeedALogin(t *testing.T) {
	s := start(t)
	s.put("/db/a", "1")
	deletion := s.browser().open(http.StatusOK, "/delete?key=%2Fdb%2Fa")
	b := s.browser()
	for _, header := range []http.Header{{"X-Forwarded-For": {"10.0.0.9"}}, {"Forwarded": {"for=10.0.0.9"}}} {
		b.header = header
		b.open(http.StatusSeeOther, "/key?key=%2Fdb%2Fa")
		b.submit(deletion)
		must.Equal(t, s.value("/db/a"), "1")
		has(t, b.read(http.StatusForbidden, b.submit(b.open(http.StatusOK, "/login"), "user", "x", "password", "y")), "a proxy has forwarded")
	}
	s.enableUsers()
	b.done(b.open(http.StatusOK, "/login?next=%2Fkeys"), "user", "alice", "password", "wonder")
	b.open(http.StatusOK, "/key?key=%2Fdb%2Fa")
}

func TestReadOnly(t *testing.T) {
	s := start(t)
	s.put("/k", "v")
	page := s.browser().open(http.StatusOK, "/delete?key=%2Fk")
	s.cfg.ReadOnly = true
	b := s.browser()
	b.open(http.StatusForbidden, "/edit?key=%2Fk")
	b.read(http.StatusForbidden, b.submit(page))
	if s.value("/k") != "v" {
		t.Error("deleted")
	}
	if page := b.read(http.StatusForbidden, b.submit(page)); strings.Contains(page, "may have taken effect") {
		t.Errorf("it frightens:\n%s", page)
	}
	for _, target := range []string{"/keys", "/key?key=%2Fk"} {
		if page := b.open(http.StatusOK, target); strings.Contains(page, "/edit") || strings.Contains(page, "/delete") {
			t.Errorf("%s offers changes:\n%s", target, page)
		}
	}
}

// TestUsers: each session has the rights of its user, and nobody comes without one.
func TestUsers(t *testing.T) {
	s := start(t)
	s.put("/db/a", "1")
	s.put("/other", "1")
	open := s.browser()
	open.open(http.StatusOK, "/keys")
	s.cfg.Listen = "0.0.0.0:0"
	if err := s.cfg.checkUsers(t.Context()); err == nil || !strings.Contains(err.Error(), "kvorum auth enable") {
		t.Fatalf("a cluster without users is opened to others: %v", err)
	}
	others := s.browser()
	others.open(http.StatusSeeOther, "/keys")
	if page := others.read(http.StatusForbidden, others.submit(others.open(http.StatusOK, "/login"), "user", "x", "password", "y")); !strings.Contains(page, "Authentication is disabled") {
		t.Error(page)
	}
	s.enableUsers()
	if err := s.cfg.checkUsers(t.Context()); err != nil {
		t.Error(err)
	}
	if resp := open.do(http.MethodGet, "/key?key=%2Fother%FF", nil); resp.Header.Get("Location") != "/login?next=%2Fkey%3Fkey%3D%252Fother%25FF" {
		t.Errorf("%d to %s", resp.StatusCode, resp.Header.Get("Location"))
	}
	for _, b := range []*browser{open, others} {
		login := b.open(http.StatusOK, "/login?next=%2Fkey%3Fkey%3D%252Fdb%252Fa")
		b.read(http.StatusForbidden, b.submit(login, "user", "alice", "password", "wrong"))
		resp := b.submit(login, "user", "alice", "password", "wonder")
		cookie := resp.Header.Get("Set-Cookie")
		if !strings.Contains(cookie, "HttpOnly") || !strings.Contains(cookie, "SameSite=Strict") || resp.Header.Get("Location") != "/key?key=%2Fdb%2Fa" {
			t.Errorf("%d to %s with %s", resp.StatusCode, resp.Header.Get("Location"), cookie)
		}
		b.cookie, _, _ = strings.Cut(cookie, ";")
		b.open(http.StatusOK, "/key?key=%2Fdb%2Fa")
		b.open(http.StatusForbidden, "/key?key=%2Fother")
		if page := b.open(http.StatusOK, "/keys"); !strings.Contains(page, `href="/keys?prefix=%2Fdb%2F"`) {
			t.Errorf("it does not say where to begin:\n%s", page)
		}
		stolen := b.cookie
		b.read(http.StatusSeeOther, b.do(http.MethodPost, "/logout", nil))
		b.cookie = stolen
		b.open(http.StatusSeeOther, "/key?key=%2Fdb%2Fa")
	}
}

func (s *stack) enableUsers() {
	s.t.Helper()
	for _, web := range s.consoles { // a connection that is refused from now on fails at the end of the timeout
		web.site.Timeout = pageTimeout
	}
	// The reply can be lost with the anonymous connection. This client can reconnect and ask again, unless its login takes too long.
	root := connect.Client(s.t, s.cfg.NATS, client.NATS(nats.UserInfo("root", "root")), client.Timeout(patience))
	closed := s.client.Conn().StatusChanged(nats.RECONNECTING)
	if _, err := root.ChangeUsers(s.t.Context(),
		client.AddUser(&client.Login{Name: "root", Password: "root"}), client.GrantRole("root", "root"),
		client.AddRole("db"), client.GrantSpan("db", client.MayRead, client.Prefix("/db/")),
		client.AddUser(&client.Login{Name: "alice", Password: "wonder"}), client.GrantRole("alice", "db"),
		client.EnableUsers()); err != nil && !errors.Is(err, client.ErrUserExists) && api.KindOf(err) != api.KindTimeout {
		s.t.Fatal(err)
	}
	waittest.Until(s.t, "authentication to be enabled", func() bool {
		status, err := root.AuthStatus(s.t.Context())
		return err == nil && status.GetEnabled()
	})
	<-closed // a write that is under way when anonymous connections close has an unknown outcome
}

func TestNext(t *testing.T) {
	for next, want := range map[string]string{
		"/keys?prefix=%2F": "/keys?prefix=%2F", "": "/", "//example.com": "/", `/\example.com`: "/", "https://example.com/": "/", "keys": "/",
	} {
		r, err := http.NewRequest(http.MethodGet, "/login", nil)
		must.OK(t, err)
		q := r.URL.Query()
		q.Set("next", next)
		r.URL.RawQuery = q.Encode()
		if got := nextOf(r); got != want {
			t.Errorf("%q leads to %q", next, got)
		}
	}
}

// No redirect leaves the console: neither those of the login nor those that net/http makes of a path.
func TestRedirectsStayOnSite(t *testing.T) {
	s := start(t)
	b := s.browser()
	check := func(request string, resp *http.Response) {
		t.Helper()
		// Browsers ignore tabs and line ends, and read a backslash as a slash.
		to := strings.NewReplacer("\t", "", "\n", "", "\r", "", `\`, "/").Replace(resp.Header.Get("Location"))
		if u, err := url.Parse(to); err != nil || u.Scheme != "" || strings.HasPrefix(to, "//") {
			t.Errorf("%s redirects to %q", request, resp.Header.Get("Location"))
		}
	}
	for _, start := range []string{"", "/", "/.", "/keys/..", "/assets", "/assets/..", "/assets/%2e%2e", "/#/..", "/%2e", "/\t", "http:"} {
		for _, slashes := range []string{"/", "//", `/\`, `\`, "/%5C", "/%2F", "/\t/"} {
			for _, end := range []string{"", "/", "/..", "/%2e%2e", "?a"} {
				target := start + slashes + "example.invalid" + end
				resp := b.do(http.MethodPost, "/login?next="+url.QueryEscape(target), url.Values{"user": {"u"}, "password": {"p"}})
				check("the login with "+target, resp)
				if resp.StatusCode != http.StatusSeeOther {
					t.Fatalf("the login with %s: status %d", target, resp.StatusCode)
				}
				if target[0] == '/' && !strings.Contains(target, "\t") {
					check(target, b.do(http.MethodGet, target, nil))
				}
			}
		}
	}
}
