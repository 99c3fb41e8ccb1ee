// Package console uses the console as people do: in a browser, with a cluster of real
// processes, of which some fail.
package console

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestConsole has one cluster and one browser for all: both take long to start.
func TestConsole(t *testing.T) {
	c := harness.Start(t, harness.Options{Fanouts: 1})
	b := open(t, c)
	t.Run("every byte", func(t *testing.T) { everyByte(t, b.of(t), c) })
	t.Run("a faster one", func(t *testing.T) { faster(t, b.of(t), c) })
	t.Run("search", func(t *testing.T) { search(t, b.of(t)) })
	t.Run("forms", func(t *testing.T) { forms(t, b.of(t), c) })
	t.Run("copy and zone", func(t *testing.T) { copyAndZone(t, b.of(t), c) })
	t.Run("hidden values", func(t *testing.T) { hiddenValues(t, b.of(t)) })
	t.Run("undo", func(t *testing.T) { undo(t, b.of(t), c) })
	t.Run("pages", func(t *testing.T) { pages(t, b.of(t)) })
	t.Run("long revisions", func(t *testing.T) { longRevisions(t, b.of(t)) })
	t.Run("dead leader", func(t *testing.T) { deadLeader(t, b.of(t), c) })
}

// everyByte follows the links of keys that are no text, or markup, and edits and deletes them.
func everyByte(t *testing.T, b *tab, c *harness.Cluster) {
	cl := c.Client()
	evil := `<script>document.title = "hacked"</script><img src=x onerror='document.title = "hacked"'>`
	keys := []string{"/odd/" + evil, "/odd/\xff\x00\r\n\xfe%41+ &?#é\u202e"}
	for _, key := range keys {
		must.OK(t, must.Err(cl.Put(t.Context(), key, []byte(evil))))
	}
	for range keys {
		b.goTo("/keys?prefix=%2Fodd%2F")
		for eval[bool](b, `!!document.querySelector(".list .folder")`) {
			b.press(".list .folder")
		}
		b.press(".list .name")
		if text := b.text(); !strings.Contains(text, evil) || eval[int](b, `document.querySelectorAll("main script, main img").length`) > 0 {
			t.Fatalf("the value is not shown as text:\n%s", text)
		}
		b.press(`.actions a[href^="/history"]`)
		b.press(".key a")
		b.press(`.actions a[href^="/edit"]`)
		b.do(chromedp.SetValue("textarea", "\nedited\n"))
		b.press("button[value=review]")
		b.press("button[value=save]")
		b.until("the new value", `document.querySelector("pre").textContent === "\nedited\n"`)
		b.press(".actions .danger")
		b.press("button.danger")
	}
	for _, key := range keys {
		if kv, err := cl.Get(t.Context(), key); err == nil {
			t.Errorf("%q is still there, with %q", key, kv.Value)
		}
	}
}

// faster: somebody else changes a key while it is edited. Both changes are shown, and both
// are kept in its history.
func faster(t *testing.T, b *tab, c *harness.Cluster) {
	cl := c.Client()
	put := func(value string) {
		t.Helper()
		must.OK(t, must.Err(cl.Put(t.Context(), "/shared", []byte(value))))
	}
	put("level: low")
	b.goTo("/edit?key=%2Fshared")
	b.do(chromedp.SetValue("textarea", "level: mine"))
	b.press("button[value=review]")
	put("level: theirs")
	b.press("button[value=save]")
	for _, part := range []string{"Another client changed this key", "level: low", "level: theirs", "level: mine"} {
		if text := b.text(); !strings.Contains(text, part) {
			t.Errorf("%q is not shown:\n%s", part, text)
		}
	}
	if kv, err := cl.Get(t.Context(), "/shared"); err != nil || string(kv.Value) != "level: theirs" {
		t.Fatalf("their change is lost: %q, %v", kv.Value, err)
	}
	b.press("button[value=save]")
	if kv, err := cl.Get(t.Context(), "/shared"); err != nil || string(kv.Value) != "level: mine" {
		t.Errorf("it is %q, %v", kv.Value, err)
	}
	b.press(`.actions a[href^="/history"]`)
	b.press(".versions li:nth-child(2) a")
	b.press("main form button")
	if kv, err := cl.Get(t.Context(), "/shared"); err != nil || string(kv.Value) != "level: theirs" {
		t.Errorf("it is %q after theirs was put back, %v", kv.Value, err)
	}
}

// search finds while one types, and the keyboard leads to what it has found.
func search(t *testing.T, b *tab) {
	b.goTo("/keys")
	b.do(chromedp.KeyEvent("/"))
	b.until("the focus in the search", `document.activeElement.id === "prefix"`)
	b.do(chromedp.SetValue("#prefix", ""), chromedp.KeyEvent("/sha"))
	b.until("the key that was searched", `document.querySelectorAll(".list .name").length === 1 && location.search === "?prefix=%2Fsha"`)
	b.do(chromedp.Blur("#prefix"), chromedp.KeyEvent("j"))
	must.OK(t, must.Err(chromedp.RunResponse(b.ctx, chromedp.KeyEvent("\r"))))
	b.until("the key", shows("level: theirs"))
	b.goTo("/keys")
	b.do(chromedp.Click("[name=values]"), chromedp.SendKeys("#text", "THEIRS"))
	b.until("a value that was searched", shows("1 match in"))
	must.Equal(t, eval[string](b, `typeof document.querySelector("form.search").contains`), "function")
}

// forms keep what the console cannot send back: passwords, and a value above its limit.
func forms(t *testing.T, b *tab, c *harness.Cluster) {
	b.goTo("/add-user")
	b.do(chromedp.SetValue("[name=password]", "wonder"), chromedp.SetValue("[name=repeated]", "wonder"), chromedp.Click("button[value=apply]"))
	b.until("the error", shows("name is empty"))
	b.do(chromedp.SetValue("[name=name]", "<b>carol"), chromedp.Click("button[value=apply]"))
	b.until("the new user", `location.pathname === "/users" && `+shows("<b>carol"))
	if u, err := c.Client().User(t.Context(), "<b>carol"); err != nil || u.GetNoPassword() {
		t.Errorf("%v, %v", u, err)
	}
	b.goTo("/edit?key=%2Fshared")
	if eval[bool](b, `document.querySelector("main form").dataset.maxBytes = 10, document.querySelector("button[value=review]").click(), problem.hidden`) {
		t.Error("a form above the limit is sent")
	}
}

// copyAndZone checks what only the script does: it copies the stored text, and names the browser's zone.
func copyAndZone(t *testing.T, b *tab, c *harness.Cluster) {
	const stored = "{\"é\":\r\n1}"
	must.OK(t, must.Err(c.Client().Put(t.Context(), "/copied", []byte(stored))))
	b.goTo("/key?key=%2Fcopied")
	eval[bool](b, `navigator.clipboard.writeText = async (text) => { window.copied = text }, true`)
	b.do(chromedp.Click("[data-copy]"))
	b.until("the copy", `window.copied !== undefined`)
	if got := eval[string](b, `window.copied`); got != stored {
		t.Errorf("it copies %q", got)
	}
	b.goTo("/undo?prefix=%2F")
	b.until("the zone", `document.querySelector("[name=zone]").value === Intl.DateTimeFormat().resolvedOptions().timeZone`)
}

// hiddenValues hides the values in one list. They stay hidden in the others, until they are shown again.
func hiddenValues(t *testing.T, b *tab) {
	const value = "level: theirs"
	b.goTo("/keys")
	b.until("the value", shows(value))
	b.do(chromedp.Click("#hide-values"))
	b.until("no value", "!"+shows(value))
	for _, list := range []string{"/keys", "/live", "/undo?prefix=%2F&revision=1", "/history?key=%2Fshared"} {
		b.goTo(list)
		if text := b.text(); !strings.Contains(text, "/shared") || strings.Contains(text, value) {
			t.Errorf("%s shows:\n%s", list, text)
		}
	}
	b.do(chromedp.Click("#hide-values"))
	b.goTo("/keys")
	b.until("the value again", shows(value))
}

// undo takes back one change from a filtered list, and keeps a later change in the same folder.
func undo(t *testing.T, b *tab, c *harness.Cluster) {
	cl := c.Client()
	for _, write := range [][2]string{{"/svc/pool", "10"}, {"/svc/pool", "0"}, {"/svc/host", "b"}} {
		must.In(t).Get(cl.Put(t.Context(), write[0], []byte(write[1])))
	}
	b.goTo("/live?prefix=%2Fsvc%2F")
	b.press(`#changes li:nth-child(2) a[href*="only-next"]`)
	b.press("button[value=apply]")
	must.Equal(t, string(must.In(t).Get(cl.Get(t.Context(), "/svc/pool")).Value), "10")
	must.Equal(t, string(must.In(t).Get(cl.Get(t.Context(), "/svc/host")).Value), "b")
}

// pages opens each page, and none is wider than a telephone.
func pages(t *testing.T, b *tab) {
	defer b.do(chromedp.ResetViewport())
	b.do(chromedp.EmulateViewport(390, 800))
	for path, part := range map[string]string{
		"/": "Healthy: every member is ready", "/keys": "/shared", "/key?key=%2Fshared": "level: theirs", "/history?key=%2Fshared": "Changes in revision",
		"/edit?key=%2Fshared": "Review changes", "/edit?prefix=%2F": "New key", "/delete?key=%2Fshared": "Delete this key?",
		"/live": "/shared", "/live?prefix=%2F": "Revert folder", "/locks": "Locks and elections", "/nothing": "Page not found",
		"/users": "carol", "/add-user": "New password", "/roles": "New role", "/buckets": "New bucket", "/retention": "New rule", "/quotas": "New quota",
		"/usage": "Usage by user", "/clients": "kvorum-console", "/undo?prefix=%2F&revision=1": "level: theirs",
	} {
		b.goTo(path)
		b.until(path, shows(part))
		if wide := eval[int](b, `document.documentElement.scrollWidth - innerWidth`); wide > 0 {
			t.Errorf("%s is %d pixels too wide", path, wide)
		}
	}
}

// longRevisions checks that the list of changes has room for the 13 digits that a revision has after a restore.
func longRevisions(t *testing.T, b *tab) {
	defer b.do(chromedp.ResetViewport())
	b.do(chromedp.EmulateViewport(720, 800)) // just too wide for the layout of a telephone
	b.goTo("/live?prefix=%2F")
	b.until("the changes", shows("Revert folder"))
	eval[string](b, `document.querySelector("#changes .size").textContent = "revision 3\u2009186\u2009830\u2009676\u2009500, 2027-01-05 20:40:37 +01:00"`)
	must.Equal(t, eval[bool](b, `document.documentElement.scrollWidth <= innerWidth`), true)
	must.Equal(t, eval[bool](b, `document.querySelector("#changes .preview").offsetWidth > 0`), true)
}

// deadLeader: pages that are open survive their leader.
func deadLeader(t *testing.T, b *tab, c *harness.Cluster) {
	b.goTo("/")
	b.until("a healthy cluster", shows("Healthy: every member is ready"))
	leader := c.Nodes[c.Leader()]
	eval[bool](b, `new MutationObserver(() => {
		window.disagreed ||= document.querySelector(".verdict.good") !== null && document.querySelector(".members .silent") !== null;
	}).observe(document.body, { childList: true, subtree: true }), true`)
	leader.Kill()
	b.until("the news", shows("Degraded: "+leader.Name+" does not answer"))
	if eval[bool](b, `!!window.disagreed`) {
		t.Error("the header has shown a failed member beside a healthy verdict")
	}
	b.goTo("/live?prefix=%2Fnews%2F")
	b.until("the page of changes", shows("No recent changes"))
	next := c.Nodes[c.Leader()]
	leader.Start()
	cl := c.Client()
	c.Until("the node to be back", func(ctx context.Context) bool {
		return c.Status(ctx, cl, slices.Index(c.Nodes, leader)).GetReady()
	})
	next.Kill()
	must.OK(t, must.Err(cl.Put(t.Context(), "/news/1", []byte("it goes on"))))
	b.until("a change after another leader has died", shows("it goes on"))
}
