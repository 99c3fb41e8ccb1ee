// Package typescript runs the TypeScript package in a browser. Its other tests are in tests/conformance.
package typescript

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// page writes a key, follows it, and tries to take a lock. It logs one line with what happened.
const page = `<!doctype html><meta charset="utf-8"><script type="module">
import { connect } from "./kvorum.js";
try {
  const kv = await connect(new URLSearchParams(location.search).get("server"), { timeout: 120000 });
  const watch = kv.watch("/w/");
  await watch.ready;
  await kv.put("/w/é", "😀", { lease: await kv.lease({ ttl: 600000 }) });
  const [event] = (await watch.next()).value.events;
  const refusal = await kv.lock("/lock").catch((error) => error.kind);
  await kv.close();
  console.log([event.key, event.text(), refusal].join(" "));
} catch (error) {
  console.log(String(error.stack));
}
</script>`

// TestBrowser runs the bundle that tests/conformance/install.sh has made of the TypeScript package.
func TestBrowser(t *testing.T) {
	if os.Getenv("KVORUM_TEST_NPM_PROJECT") == "" {
		t.Skip("SKIPPED: the TypeScript package is not installed: see tests/conformance/doc.go")
	}
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("SKIPPED: no test in a browser without Chromium (Debian: chromium)")
	}
	dir := t.TempDir()
	must.WriteFile(t, filepath.Join(dir, "index.html"), page)
	must.WriteFile(t, filepath.Join(dir, "kvorum.js"), must.ReadFile(t, filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "bundle.js")))
	site := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer site.Close()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true, NodeFlags: []string{"--websocket-origins", site.URL}})

	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.StartTimeout(waittest.Timeout), chromedp.UserDataDir(t.TempDir()))
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	browser, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	defer cancel()
	browser, cancel = chromedp.NewContext(browser)
	defer cancel()
	must.OK(t, chromedp.Do(browser))
	tab, cancel := context.WithTimeout(browser, waittest.Timeout)
	defer cancel()
	messages := chromedp.Console(tab)
	must.OK(t, chromedp.Do(tab, chromedp.Navigate(site.URL+"/?server="+url.QueryEscape("ws://"+c.Websockets[0]))))
	for message, err := range messages {
		must.OK(t, err)
		if message.Type == chromedp.ConsoleLog || message.IsException() {
			if want := "/w/é 😀 bad_request"; message.Text != want {
				t.Errorf("the page logs %q, want %q", message.Text, want)
			}
			return
		}
	}
	t.Error("the page logs nothing")
}
