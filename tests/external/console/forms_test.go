package console

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestForms has one node and one browser for all. Each part can also run alone.
func TestForms(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, NatsKV: true})
	b, cl := open(t, c), c.Client()
	t.Run("every form twice", func(t *testing.T) { everyFormTwice(t, b.of(t), c) })
	t.Run("awkward names", func(t *testing.T) { awkwardNames(t, b.of(t), c) })
	for _, part := range []struct {
		name string
		run  func(*testing.T, *tab, store)
	}{
		{"large undo", largeUndo}, {"busy targets", busyTargets}, {"draft", draft}, {"existing prefix", existingPrefix},
		{"editor's warnings", editorWarnings}, {"lock among keys", lockAmongKeys}, {"focus", focus}, {"times", times}, {"note", note}, {"role root", roleRoot},
		{"changes of awkward folders", changesOfAwkwardFolders}, {"final line break", finalLineBreak}, {"shown time", shownTime}, {"busy revert", busyRevert}, {"busy key", busyKey},
		{"interrupted undo", interruptedUndo}, {"taken name", takenName}, {"draft of a deleted key", draftOfDeletedKey}, {"field errors", fieldErrors},
		{"commands", commands}, {"long list of changes", longListOfChanges}, {"request rates", requestRates}, {"many leases", manyLeases},
	} {
		t.Run(part.name, func(t *testing.T) { part.run(t, b.of(t), store{t, cl}) })
	}
	t.Run("no fan-out", func(t *testing.T) { noFanout(t, b.of(t), c) })
}

const (
	apply = "button[value=apply]"
	// confirm is the button that applies any form.
	confirm = "main form[method=post] button:is([value=apply], [value=save], :not([name]))"
	// submitTwice sends the form of the page twice at once, as a browser without JavaScript does after a double click.
	submitTwice = `{
		const button = document.querySelector("` + confirm + `"), body = new URLSearchParams(new FormData(button.form, button));
		const send = async () => {
			const answer = await fetch(button.form.getAttribute("action"), { method: "POST", body });
			return answer.redirected ? "to " + answer.url : answer.status + " " + await answer.text();
		};
		Promise.all([send(), send()]);
	}`
)

// everyFormTwice submits each form twice at once, and then with a double click. All get the answer of one successful action.
func everyFormTwice(t *testing.T, b *tab, c *harness.Cluster) {
	s, uses := store{t, c.Client()}, uses(t, c, "", "")
	_, paths := console.Paths()
	for _, path := range paths {
		t.Run(path[1:], func(t *testing.T) {
			b := b.of(t)
			use, ok := uses[path]
			if !ok {
				t.Fatal("add this form to the function uses")
			}
			b.goTo(path + "?" + use.query)
			b.fill(use.fields...)
			if path == "/edit" {
				b.press("button[value=review]")
			}
			_, before := s.count("/")
			if answers := eval[[]string](b, submitTwice); answers[0] != answers[1] {
				t.Fatalf("the answers differ:\n%.2000s\n%.2000s", answers[0], answers[1])
			}
			b.pressTwice(confirm)
			b.succeeded()
			if _, after := s.count("/"); after > before+1 {
				t.Errorf("it has written %d revisions", after-before)
			}
		})
	}
}

// largeUndo needs several transactions. Its button is above the list of keys, and its answer has their number.
func largeUndo(t *testing.T, b *tab, s store) {
	s.fill("/large/", 300, "1\n2\n3\n4\n")
	b.goTo("/delete?prefix=/large/")
	b.press("button.danger")
	b.press(".done a")
	if top := eval[float64](b, `document.querySelector("`+apply+`").offsetTop - document.querySelector(".affected").offsetTop`); top > 0 {
		t.Errorf("the button is %v pixels below the first key", top)
	}
	b.pressTwice(apply)
	b.has("Changed 300 keys.")
	keys, _ := s.count("/large/")
	must.Equal(t, keys, 300)
}

// busyTargets are written before each confirmation.
func busyTargets(t *testing.T, b *tab, s store) {
	lease, leaseName := s.lease()
	s.bucket("busy-bucket", &kvpb.BucketSettings{})
	must.OK(t, s.Retain(t.Context(), "/busy-secret", 5, 0))
	attached := 0
	for target, write := range map[string]func(){
		"/delete?key=/busy":            func() { s.put("/busy", "v") },
		"/delete?prefix=/busy-folder/": func() { s.put("/busy-folder/k", "v") },
		"/delete-bucket?name=busy-bucket": func() {
			must.OK(t, s.Call(t.Context(), api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte("/busy-bucket/k")}, new(kvpb.BucketWriteResponse)))
		},
		"/purge?key=/busy-secret":       func() { s.put("/busy-secret", "v") },
		"/revoke-lease?id=" + leaseName: func() { attached++; s.put(fmt.Sprint("/attached/", attached), "", client.WithLease(lease)) },
	} {
		write()
		b.goTo(target)
		b.lacks("Continue although it is changing")
		write()
		b.press(confirm)
		b.has("Nothing was", "Continue although it is changing")
		write()
		b.press("button[value=force]")
		b.succeeded()
		if strings.HasPrefix(target, "/purge") {
			b.has("Purged 2 retained versions")
		}
	}
	for _, key := range []string{"/busy", "/busy-folder/k", "/busy-bucket/k", "/attached/3"} {
		waittest.Until(t, key+" to be deleted", func() bool { return errors.Is(must.Err(s.Get(t.Context(), key)), client.ErrNotFound) })
	}
}

// draft leaves an editor, its review and another form, and goes back to each. The browser has no back/forward cache.
func draft(t *testing.T, b *tab, s store) {
	leaveAndReturn := func(field, want string) {
		t.Helper()
		asked := b.asked.Load()
		b.press(`header a[href="/keys"]`)
		b.await("body", chromedp.Evaluate[chromedp.Void](`history.back()`))
		must.Equal(t, eval[string](b, `document.querySelector("main [name=`+field+`]").value`), want)
		must.Equal(t, b.asked.Load(), asked+1)
	}
	s.put("/drafted", "")
	b.goTo("/edit?key=/drafted")
	b.do(chromedp.SendKeys("textarea", "mine"))
	leaveAndReturn("value", "mine")
	b.press("button[value=review]")
	s.put("/drafted", "theirs")
	leaveAndReturn("value", "mine")
	b.press("button[value=review]")
	b.has("Another client changed this key")
	asked := b.asked.Load()
	b.press("button[value=save]")
	must.Equal(t, b.asked.Load(), asked)

	b.goTo("/set-quota")
	b.do(chromedp.SendKeys("[name=prefix]", "/typed/"))
	leaveAndReturn("prefix", "/typed/")
	b.press("main form a")
	must.Equal(t, b.asked.Load(), asked+1)
}

// existingPrefix: New does not replace a quota or rule, but leads to Edit.
func existingPrefix(t *testing.T, b *tab, s store) {
	must.In(t).Get(s.SetQuota(t.Context(), "/team/", client.QuotaAmounts{Keys: 9}))
	must.OK(t, s.Retain(t.Context(), "/team/", 9, 0))
	for path, field := range map[string]string{"/set-quota": "keys", "/set-rule": "versions"} {
		b.goTo(path)
		b.fill("prefix", "/team/", field, "1")
		for range 2 {
			b.press(apply)
			b.has("This prefix already has a")
		}
		b.press(".alert a")
		must.Equal(t, eval[string](b, `document.querySelector("[name=`+field+`]").value`), "9")
	}
}

func editorWarnings(_ *testing.T, b *tab, s store) {
	b.goTo("/edit?prefix=/")
	b.fill("name", "/app/config")
	b.press("button[value=review]")
	b.has(`"//app/config" has two slashes`, "Save anyway")

	s.bucket("small", &kvpb.BucketSettings{MaxValueBytes: 10, TtlMillis: 5000})
	b.goTo("/edit?prefix=/small/")
	b.fill("name", "k", "value", "more than ten bytes")
	b.press("button[value=review]")
	b.has("/small/k", "will not expire after 5s", "saved although it exceeds")
	b.goTo("/set-bucket?name=small")
	b.has("only to writes through the NATS KeyValue API")
}
