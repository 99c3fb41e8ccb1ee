package console

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

const force = "button[value=force]"

func (s store) get(key string) client.KeyValue {
	s.t.Helper()
	return must.In(s.t).Get(s.Get(s.t.Context(), key))
}

// keepWriting writes a key without a pause, until the test ends.
func (s store) keepWriting(key string) {
	var writer sync.WaitGroup
	s.t.Cleanup(writer.Wait)
	s.put(key, "busy")
	writer.Go(func() {
		for s.t.Context().Err() == nil {
			_, _ = s.Put(s.t.Context(), key, []byte("busy")) // fails when the test ends
		}
	})
}

func finalLineBreak(t *testing.T, b *tab, s store) {
	s.put("/broken", "secret")
	b.goTo("/edit?key=/broken")
	b.fill("value", "secret2\n")
	b.press("button[value=review]")
	b.has("Your changes")
	must.Equal(t, eval[string](b, `[...document.querySelectorAll(".diff code")].map(e => e.textContent).join("|")`), "secret no final line break|secret2")
}

// shownTime reverts a folder to the time that Changes shows beside a change, which keeps that change.
func shownTime(t *testing.T, b *tab, s store) {
	s.put("/shown/k", "kept")
	second := s.get("/shown/k").Time.Truncate(time.Second)
	b.goTo("/live?prefix=/shown/")
	shown := eval[string](b, `document.querySelector("#changes time").textContent`)
	waittest.Until(t, "the next second", func() bool { return time.Since(second) > time.Second })
	s.put("/shown/k", "reverted")
	b.goTo("/undo?prefix=/shown/")
	b.fill("to", shown)
	b.press("button[value=preview]")
	b.press(apply)
	must.Equal(t, string(s.get("/shown/k").Value), "kept")
}

// busyRevert names the key that keeps changing, and can be finished, in one transaction and in several.
func busyRevert(t *testing.T, b *tab, s store) {
	for _, keys := range []int{1, api.MaxTxnOps + 1} {
		t.Run(fmt.Sprint(keys, " keys"), func(t *testing.T) {
			b, s, folder := b.of(t), store{t, s.Client}, fmt.Sprint("/reverted-", keys, "/")
			s.fill(folder, keys, "old")
			then := s.put(folder+"busy", "old")
			s.fill(folder, keys, "new")
			s.keepWriting(folder + "busy")
			b.goTo(fmt.Sprint("/undo?prefix=", folder, "&revision=", then))
			s.put(folder+"busy", "busy")
			b.press(apply)
			b.has("Nothing was changed", `"`+folder+`busy"`, "Continue although")
			b.press(force)
			b.has(fmt.Sprintf("Changed %d keys.", keys+1))
			must.Equal(t, string(s.get(folder+"00000").Value), "old")
		})
	}
}

// busyKey is written before each confirmation of an edit and of a restore.
func busyKey(t *testing.T, b *tab, s store) {
	const key = "/busy-key"
	first := s.put(key, "first")
	insist := func(want string) {
		t.Helper()
		s.put(key, "theirs")
		b.press(confirm)
		b.has("Continue although")
		s.put(key, "theirs again")
		b.press(force)
		must.Equal(t, string(s.get(key).Value), want)
	}
	b.goTo("/edit?key=" + key)
	b.fill("value", "mine")
	b.press("button[value=review]")
	insist("mine")
	b.goTo(fmt.Sprint("/history?key=", key, "&revision=", first))
	insist("first")
}

// interruptedUndo meets a later write of a key that its preview does not list.
func interruptedUndo(t *testing.T, b *tab, s store) {
	s.fill("/interrupted/", 1100, "")
	s.put("/interrupted/large", strings.Repeat("v", api.MaxRequestBytes-1000)) // ends the preview
	s.put("/interrupted/later", "old")
	b.goTo("/delete?prefix=/interrupted/")
	b.press("button.danger")
	b.press(".done a")
	s.put("/interrupted/later", "new")
	b.press(apply)
	b.has("The undo did not finish", "at least 1 ", `"/interrupted/later"`)
	b.lacks(`\u2009`, "/interrupted/00000", "compare_failed", "wrote nothing")
	must.Equal(t, eval[bool](b, `!!document.querySelector("`+apply+`")`), false)
	b.press("button[value=preview]")
	b.press(apply)
	keys, _ := s.count("/interrupted/")
	must.Equal(t, keys, 1102)
	must.Equal(t, string(s.get("/interrupted/later").Value), "new")
}

// takenName keeps the field for the name, and asks before it creates a key without one.
func takenName(t *testing.T, b *tab, s store) {
	s.put("/named/taken", "theirs")
	b.goTo("/edit?prefix=/named/")
	b.fill("value", "mine")
	b.press("button[value=review]")
	b.has("the name is empty", "Save anyway")
	b.fill("name", "taken")
	b.press("button[value=review]")
	b.has("This key already exists")
	b.fill("name", "free")
	b.press("button[value=save]") // leads to a review of the other name
	b.succeeded()
	b.press("button[value=save]")
	must.Equal(t, string(s.get("/named/free").Value), "mine")
	must.Equal(t, string(s.get("/named/taken").Value), "theirs")
}

func draftOfDeletedKey(t *testing.T, b *tab, s store) {
	s.put("/vanishing", "")
	b.goTo("/edit?key=/vanishing")
	b.do(chromedp.SendKeys("textarea", "mine"))
	b.press(`header a[href="/keys"]`)
	must.In(t).Get(s.Delete(t.Context(), "/vanishing"))
	b.await("body", chromedp.Evaluate[chromedp.Void](`history.back()`))
	b.has("This key does not exist")
	b.press("button[value=review]")
	b.has("Another client deleted this key")
	b.press("button[value=save]")
	must.Equal(t, string(s.get("/vanishing").Value), "mine")
}
