package console

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	secret = "a secret draft"
	// keepsSecret holds if the draft is in a field, or in anything that the browser stores for the tab.
	keepsSecret = `JSON.stringify([history.state, { ...sessionStorage }, document.querySelector("textarea")?.value]).includes("` + secret + `")`
)

// TestDraftsOfUsers checks that a draft ends with the logout, and never reaches another user of the browser.
func TestDraftsOfUsers(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	changes := []*client.AuthChange{client.AddRole("writer"), client.GrantSpan("writer", client.MayReadWrite, client.Prefix("/app/"))}
	changes = append(changes, harness.User("alice", "password", "writer")...)
	store{t, c.EnableUsers(append(changes, harness.User("bob", "password", "writer")...)...)}.put("/app/k", "")
	first := open(t, c)
	logIn := func(b *tab, user string) {
		b.goTo("/login?next=/users")
		b.logIn(user, "password")
	}
	typeDraft := func(t *testing.T) *tab {
		b := first.of(t).another()
		logIn(b, "alice")
		b.goTo("/edit?key=/app/k")
		b.do(chromedp.SendKeys("textarea", secret))
		return b
	}
	for _, next := range []string{"alice", "bob"} {
		t.Run("Back as "+next, func(t *testing.T) {
			b := typeDraft(t)
			b.press(".who button")
			must.Equal(t, eval[bool](b, keepsSecret), false)
			b.logIn(next, "password")
			b.await("body", chromedp.Evaluate[chromedp.Void](`history.go(-2)`))
			b.has("Review changes")
			must.Equal(t, eval[bool](b, keepsSecret), false)
		})
	}
	t.Run("logout in another tab", func(t *testing.T) {
		b, other := typeDraft(t), first.of(t)
		other.goTo("/users")
		other.press(".who button")
		b.until("the login page", shows("Log in to the cluster"))
		must.Equal(t, eval[bool](b, keepsSecret), false)
	})
	t.Run("login in another tab", func(t *testing.T) {
		b, other := typeDraft(t), first.of(t)
		logIn(other, "alice") // as after an expired session
		b.press("button[value=review]")
		b.has(secret)
		logIn(other, "bob")
		b.until("the page of the other user", `document.querySelector(".who span")?.textContent === "bob" && document.readyState === "complete"`)
		must.Equal(t, eval[bool](b, keepsSecret), false)
	})
}
