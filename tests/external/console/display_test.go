package console

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func lockAmongKeys(_ *testing.T, b *tab, s store) {
	s.fill("/jobs/", 100, "")
	key := s.contend("/jobs", "the worker")
	for _, list := range []string{"/locks", "/locks?prefix=/jobs/"} {
		b.goTo(list)
		b.has("the worker")
	}
	b.goTo("/release?key=" + key)
	b.has("Release this lock?")
}

// focus stays on the same action of the same row, and leaves an action that has changed its meaning.
func focus(t *testing.T, b *tab, s store) {
	holder, waiter := s.contend("/focused", "first"), s.contend("/focused", "second")
	b.goTo("/locks?prefix=/focused/")
	focusOn := func(within, path, key string) {
		eval[bool](b, `[...document.querySelectorAll("`+within+` a")].find(a => a.pathname === "`+path+`" && new URL(a).searchParams.get("key") === "`+key+`").focus(), true`)
	}
	focusOn("table", "/key", holder)
	s.contend("/focused", "third")
	b.until("a refresh", shows("third"))
	must.Equal(t, eval[bool](b, `document.activeElement.matches("table a")`), true)
	must.Equal(t, eval[string](b, `document.activeElement.textContent`), holder)

	focusOn(".lock", "/release", waiter)
	must.In(t).Get(s.Delete(t.Context(), holder))
	b.until("the next holder", "!"+shows("first"))
	must.Equal(t, eval[string](b, `document.activeElement.tagName`), "MAIN")

	eval[bool](b, `getSelection().selectAllChildren(document.querySelector(".lock h2")), true`)
	b.until("the pause", shows("paused"))
	s.contend("/focused", "fourth")
	eval[bool](b, `getSelection().removeAllRanges(), true`)
	b.until("the end of the pause", shows("fourth")+" && "+shows("live, as of"))
}

// times are shown in the browser's zone, in a form that Revert accepts.
func times(t *testing.T, b *tab, s store) {
	must.In(t).Get(chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Pacific/Marquesas"}))
	defer chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{})
	s.put("/timed", "v")
	want := must.In(t).Get(s.Get(t.Context(), "/timed")).Time.In(time.FixedZone("", -(9*60+30)*60)).Format("2006-01-02 15:04:05 -07:00")
	for _, path := range []string{"/key?key=/timed", "/history?key=/timed", "/live?prefix=/timed"} {
		b.goTo(path)
		must.Equal(t, eval[string](b, `document.querySelector("main time").textContent`), want)
	}
	b.goTo("/undo?key=/timed")
	b.fill("to", want)
	b.press("button[value=preview]")
	b.succeeded()
}

// note is shown in full beside a long value, also in a narrow window.
func note(t *testing.T, b *tab, s store) {
	const text = "raised for the launch, see the ticket of Tuesday"
	must.In(t).Get(s.Put(client.WithNote(t.Context(), text), "/noted", []byte(strings.Repeat("value ", 20))))
	defer b.do(chromedp.ResetViewport())
	for _, width := range []int64{1200, 390} {
		b.do(chromedp.EmulateViewport(width, 800))
		b.goTo("/live?prefix=/noted")
		must.Equal(t, eval[bool](b, `{
			const note = [...document.querySelectorAll("#changes *")].findLast(e => e.textContent === `+quote(text)+`);
			note.getBoundingClientRect().right <= note.parentElement.getBoundingClientRect().right && note.scrollWidth <= note.clientWidth;
		}`), true)
	}
}

func roleRoot(t *testing.T, b *tab, s store) {
	must.In(t).Get(s.ChangeUsers(t.Context(), client.AddRole("root")))
	b.goTo("/roles?role=root")
	b.has("may do everything")
}
