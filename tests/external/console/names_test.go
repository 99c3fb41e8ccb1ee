package console

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/tests/harness"
)

var (
	// awkwardTexts mean something in an address, in markup or to a shell.
	awkwardTexts = []string{"UTC+2", "#dev", "20%", "r&d", "%2F", "a b", "?x=1;y", `"'<i a=`, "&amp;", `\`, "é"}
	// awkwardBytes can be in a key, but not in a form's field or in the name of a user.
	awkwardBytes = []string{"\xff", "\r\n", "\x00", "\u202e"}
)

// Marks enclose each awkward name, so that a part of one can be recognised.
const opens, closes = "zq", "qz"

// addresses is every address in the page, whichever attribute has it, as the browser resolves it.
const addresses = `[...document.querySelectorAll("main *")].flatMap(e => [...e.attributes]).
	filter(a => /^\/[a-z-]*\?/.test(a.value)).map(a => new URL(a.value, location).href)`

// awkwardNames opens every page and submits every form, with all awkward parts in the name of its target. Each address must have
// that name intact.
func awkwardNames(t *testing.T, b *tab, c *harness.Cluster) {
	inText := opens + strings.Join(awkwardTexts, "") + closes
	inKey := opens + strings.Join(slices.Concat(awkwardTexts, awkwardBytes), "") + closes
	withoutNames := strings.NewReplacer(inText, "", inKey, "")
	intact := func(b *tab) (names int) {
		b.t.Helper()
		for _, address := range append(eval[[]string](b, addresses), eval[string](b, `location.href`)) {
			u := must.In(b.t).Get(url.Parse(address))
			values, err := url.ParseQuery(u.RawQuery)
			rest := ""
			for name, value := range values {
				rest += name + withoutNames.Replace(value[0])
				names += strings.Count(value[0], opens)
			}
			if err != nil || u.Fragment != "" || strings.Contains(rest, opens) || strings.Contains(rest, closes) {
				b.t.Errorf("the address %s has a damaged name (%v)", address, err)
			}
		}
		must.Equal(b.t, eval[int](b, `document.querySelectorAll("main [a]").length`), 0)
		return names
	}
	uses := uses(t, c, inKey, inText)
	pages, actions := console.Paths()
	for _, path := range pages {
		b.goTo(path + "?" + uses[path].query)
		if names := intact(b); strings.Contains(uses[path].query, opens) && names < 2 {
			t.Errorf("no address of %s has the name:\n%s", path, b.text())
		}
	}
	for _, path := range []string{"/keys", "/live", "/locks"} { // their field for a prefix cannot hold this one
		b.goTo(path + "?" + uses[path].query)
		before := eval[int](b, `document.querySelectorAll("main .name").length`)
		b.press(".search button")
		must.Equal(t, eval[int](b, `document.querySelectorAll("main .name").length`), before)
	}
	for _, path := range actions {
		b.goTo(path + "?" + uses[path].query)
		b.fill(uses[path].fields...)
		if path == "/edit" {
			b.press("button[value=review]")
			intact(b)
		}
		b.press(confirm)
		b.succeeded()
		intact(b)
	}
}

// changesOfAwkwardFolders follows exactly the folder, and offers to revert exactly that one.
func changesOfAwkwardFolders(t *testing.T, b *tab, s store) {
	for _, name := range awkwardTexts[:4] {
		folder := "/followed/" + name + "/"
		s.put(folder+"first", "")
		b.goTo("/live?" + query("prefix", folder))
		s.put("/followed/outside", "")
		s.put(folder+"second", "")
		b.until("a change", `document.querySelectorAll("#changes li").length > 1`)
		must.Equal(t, eval[string](b, `[...document.querySelectorAll("#changes .name")].map(e => e.textContent).join(" ")`), folder+"second "+folder+"first")
		b.press(`#changes a[title^="Preview discarding"]`)
		must.Equal(t, eval[string](b, `document.querySelector(".subject").textContent`), folder)
	}
}
