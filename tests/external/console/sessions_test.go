package console

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestSessions uses consoles over TLS, as a user who may only read.
func TestSessions(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	s := store{t, c.EnableUsers(append([]*client.AuthChange{client.AddRole("reader"), client.GrantSpan("reader", client.MayRead, client.Prefix("/app/"))},
		harness.User("alice", "wonder", "reader")...)...)}
	files := must.In(t).Get(must.In(t).Get(authority.Create(t.TempDir(), false)).Issue(authority.Request{Kind: certs.Gateway, Name: "console", Hosts: []string{"127.0.0.1"}}, false))
	flags := []string{"--cert-file", files.Cert, "--key-file", files.Key}
	b := open(t, c, flags...)
	t.Run("reader", func(t *testing.T) { reader(t, b.of(t), store{t, s.Client}) })
	t.Run("two tabs", func(t *testing.T) { twoTabs(t, b.of(t)) })
	t.Run("shared lease", func(t *testing.T) { sharedLease(t, b.of(t), store{t, s.Client}) })
	t.Run("deleted user", func(t *testing.T) { deletedUser(t, b.of(t), store{t, s.Client}, c.Nodes[0]) })
	t.Run("two consoles", func(t *testing.T) {
		first, second := b.of(t), b.of(t).another()
		second.console, _ = serve(t, c, flags...)
		for _, one := range []*tab{first, second} {
			one.goTo("/login?next=/users")
			one.logIn("alice", "wonder")
		}
		second.press(".who button")
		first.goTo("/users")
		first.has("Log out")
	})
}

func reader(t *testing.T, b *tab, s store) {
	first := s.put("/app/level", "low")
	s.put("/app/level", "high")
	s.put("/secret", "hidden")
	lock := s.contend("/app/lock", "the worker")
	b.goTo("/login?next=/keys")
	b.logIn("alice", "wonder")
	must.Equal(t, cookies(b)[0].Secure, true)
	for path, part := range map[string]string{
		"/": "Members", "/keys?prefix=/app/": "high", "/key?key=/app/level": "high", fmt.Sprint("/history?key=/app/level&revision=", first): "low",
		"/live": "/app/level", "/locks": "the worker", "/users": "alice", "/key?key=/secret": "Permission denied", "/edit?key=/app/level": "Permission denied",
	} {
		b.goTo(path)
		b.has(part)
		b.lacks("hidden")
		must.Equal(t, eval[int](b, `document.querySelectorAll("main :is(.danger, form[method=post], [href^='/edit'], [href^='/undo'])").length`), 0)
	}
	b.goTo("/release?key=" + lock)
	b.press(apply)
	b.has("Permission denied")
	b.goTo("/key?key=/app/level")
	s.put("/app/level", "highest")
	b.until("the new value", shows("highest"))
}

// sharedLease offers Revoke only for a lease whose keys the user may all write, including those that the page does not show.
func sharedLease(t *testing.T, b *tab, s store) {
	must.In(t).Get(s.ChangeUsers(t.Context(), append([]*client.AuthChange{client.AddRole("own"), client.GrantSpan("own", client.MayReadWrite, client.Prefix("/own/"))},
		harness.User("bob", "builder", "own")...)...))
	own, ownName := s.lease()
	shared, _ := s.lease()
	s.put("/own/a", "", client.WithLease(own))
	s.put("/own/b", "", client.WithLease(shared))
	s.put("/theirs", "", client.WithLease(shared))
	b.goTo("/login?next=/locks")
	b.logIn("bob", "builder")
	b.has("/own/a", "/own/b")
	must.Equal(t, eval[string](b, `[...document.querySelectorAll("[href^='/revoke-lease']")].map(a => a.search).join()`), "?id="+ownName)
	b.goTo("/")
	b.has("when you logged in")
}

// deletedUser has no page open while its user is deleted, and created again with the same password.
func deletedUser(t *testing.T, b *tab, s store, node *harness.Process) {
	must.In(t).Get(s.ChangeUsers(t.Context(), harness.User("carol", "the same", "reader")...))
	b.goTo("/login?next=/users")
	b.logIn("carol", "the same")
	b.do(chromedp.Navigate("about:blank"))
	must.In(t).Get(s.ChangeUsers(t.Context(), client.DeleteUser("carol")))
	node.AwaitLog(`User \"carol\"`)
	must.In(t).Get(s.ChangeUsers(t.Context(), harness.User("carol", "the same", "reader")...))
	waittest.Until(t, "the end of the session", func() bool {
		b.goTo("/users")
		return eval[bool](b, shows("Log in to the cluster"))
	})
}

// twoTabs logs in twice, and out once. That ends both sessions.
func twoTabs(t *testing.T, b *tab) {
	other := b.another()
	b.goTo("/login?next=/users")
	other.goTo("/login?next=/users")
	b.logIn("alice", "wonder")
	first := cookies(b)[0]
	other.logIn("alice", "wonder")
	other.press(".who button")

	r := must.In(t).Get(http.NewRequestWithContext(t.Context(), http.MethodGet, b.console+"/users", nil))
	r.AddCookie(&http.Cookie{Name: first.Name, Value: first.Value})
	answer := must.In(t).Get((&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(r))
	defer answer.Body.Close()
	must.Equal(t, answer.StatusCode, http.StatusSeeOther)
	b.until("the login page in the first tab", shows("Log in to the cluster"))
}

func cookies(b *tab) []*network.Cookie {
	return must.In(b.t).Get(chromedp.Call(b.ctx, network.GetCookies, network.GetCookiesParams{})).Cookies
}
