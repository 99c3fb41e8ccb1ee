package console

import (
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/tests/harness"
)

// admitsOutage holds for a page that says that it is not current, and for the overview if it has the bad news.
const admitsOutage = `(!document.getElementById("lost").hidden || !!document.querySelector(".verdict.bad"))`

// TestOutage keeps every page open while the cluster loses its quorum and recovers.
func TestOutage(t *testing.T) {
	c := harness.Start(t, harness.Options{Fanouts: 1})
	b, uses := open(t, c), uses(t, c, "", "")
	paths, _ := console.Paths()
	tabs := map[string]*tab{}
	for _, path := range paths {
		tabs[path] = b.another()
		tabs[path].goTo(path + "?" + uses[path].query)
		if eval[bool](tabs[path], `location.pathname !== "/" && !!document.querySelector(".verdict.bad")`) {
			t.Fatalf("%s needs an entry in the function uses:\n%s", path, tabs[path].text())
		}
	}
	overview := tabs["/"]
	overview.until("a healthy cluster", shows("Healthy"))
	eval[bool](overview, `getSelection().selectAllChildren(document.querySelector(".verdict")), true`)
	tabs["/edit"].fill("value", "typed before the outage")

	for _, node := range c.Nodes[:2] {
		node.Signal(syscall.SIGSTOP)
	}
	for path, one := range tabs {
		one.until(path+" to admit the outage", admitsOutage)
	}
	overview.until("the bad news", "!"+shows("Healthy"))
	b.goTo("/live?prefix=/uses/after/")
	b.has("This page retries automatically")
	search := tabs["/keys"].front()
	search.do(chromedp.SendKeys("#text", "restored"))
	search.until("the search to fail", `!!document.querySelector("#found .verdict")`)
	search.lacks("context deadline")

	for _, node := range c.Nodes[:2] {
		node.Signal(syscall.SIGCONT)
	}
	for path, one := range tabs {
		one.until(path+" to recover", "!"+admitsOutage+" && "+shows("as of "))
	}
	must.Equal(t, eval[string](tabs["/edit"], `document.querySelector("textarea").value`), "typed before the outage")
	search.until("the result of the search", shows("1 match in"))
	b.until("the page that replaces the error", shows("No recent changes"))
	c.AwaitPut("a write after the outage", c.Client(), "/uses/after/k", []byte("it goes on"))
	for _, changes := range []*tab{b, tabs["/live"]} {
		changes.until("the change", shows("it goes on"))
	}

	overview.until("a healthy cluster", shows("Healthy"))
	b.process.Kill()
	for _, one := range []*tab{tabs["/edit"], overview} {
		one.until("the news of the console", shows("The console does not answer"))
	}
	overview.lacks("Healthy")
}
