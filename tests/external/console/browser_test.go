package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// patience ends what would never finish, on any machine.
const patience = 3 * time.Minute

// tab is a browser's tab that somebody uses to look at a console.
type tab struct {
	t       *testing.T
	ctx     context.Context
	console string // its URL
	process *harness.Process
	asked   *atomic.Int64 // how often the browser has asked whether to leave a page
}

// of is the same tab for a part of a test.
func (b *tab) of(t *testing.T) *tab {
	part := *b
	part.t = t
	return &part
}

// open starts a console of a cluster, and a browser, or skips the test where there is none.
func open(t *testing.T, c *harness.Cluster, flags ...string) *tab {
	t.Helper()
	program := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			program = path
			break
		}
	}
	if program == "" {
		t.Skip("needs Chromium (Debian: apt install chromium)")
	}
	opts := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.StartTimeout(patience), chromedp.UserDataDir(t.TempDir()),
		chromedp.IgnoreCertErrors, chromedp.Flag("process-per-site", true), chromedp.Flag("disable-back-forward-cache", true))
	if os.Getuid() == 0 {
		opts = append(opts, chromedp.NoSandbox)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, opts...)
	t.Cleanup(cancel)
	b := &tab{t: t, ctx: ctx, asked: new(atomic.Int64)}
	b.console, b.process = serve(t, c, flags...)
	b = b.another()
	b.login(c)
	return b
}

// another opens another tab of the same browser. It leaves a page whenever the browser asks.
func (b *tab) another() *tab {
	b.t.Helper()
	ctx, cancel := chromedp.NewContext(b.ctx, chromedp.WithNewWindow(false)) // a window for each would take much longer
	t, other := b.t, *b
	other.ctx = ctx
	var listeners sync.WaitGroup
	t.Cleanup(func() { cancel(); listeners.Wait() })
	other.do()
	messages, dialogs := chromedp.Console(ctx), chromedp.Events(ctx, page.JavascriptDialogOpening)
	listeners.Go(func() { // what the page's own policy refuses is told there, too
		for m, err := range messages {
			if err != nil {
				return
			}
			expected := strings.Contains(m.Text, "Failed to load resource") || strings.Contains(m.Text, "'beforeunload' confirmation")
			if m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleError && !expected {
				t.Errorf("the browser reports: %s", m.Text)
			}
		}
	})
	listeners.Go(func() {
		for _, err := range dialogs {
			if err != nil {
				return
			}
			other.asked.Add(1)
			chromedp.Call(ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{Accept: true})
		}
	})
	return &other
}

// serve starts a console, and returns its URL.
func serve(t *testing.T, c *harness.Cluster, flags ...string) (string, *harness.Process) {
	var nodes []string
	for _, at := range c.URLs {
		u, err := url.Parse(at)
		must.OK(t, err)
		u.User = nil
		nodes = append(nodes, u.String())
	}
	address := harness.FreePorts(t, 1)[0]
	p := harness.NewProcess(t, "console", filepath.Join(harness.Bin(), "kvorum-console"),
		slices.Concat(flags, []string{"--listen", address, "--nats", strings.Join(nodes, ",")})...)
	p.Start()
	p.AwaitLog("serving the console")
	if slices.Contains(flags, "--cert-file") {
		return "https://" + address, p
	}
	return "http://" + address, p
}

// login logs in where the cluster has users.
func (b *tab) login(c *harness.Cluster) {
	b.t.Helper()
	b.goTo("/keys")
	u, err := url.Parse(c.URLs[0])
	if err != nil || u.User == nil {
		return
	}
	password, _ := u.User.Password()
	b.logIn(u.User.Username(), password)
}

// logIn fills in and submits the login page.
func (b *tab) logIn(user, password string) {
	b.t.Helper()
	b.fill("user", user, "password", password)
	b.press("main button")
	b.has("Log out")
}

// front brings the tab to the front. Only there does a page refresh itself.
func (b *tab) front() *tab {
	b.t.Helper()
	must.OK(b.t, must.Err(chromedp.Call(b.ctx, page.BringToFront, cdp.Empty{})))
	return b
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	must.OK(b.t, chromedp.Do(b.ctx, steps...))
}

// goTo opens a page of the console. It may answer late while the cluster is in trouble.
func (b *tab) goTo(path string) {
	b.t.Helper()
	b.front().do(chromedp.Navigate(b.console + path))
}

// press presses a button or a link, and waits for the next page, or for the answer that replaces the button's form.
func (b *tab) press(selector string) {
	b.t.Helper()
	b.await(selector, chromedp.Click(selector))
}

// pressTwice is press with a second click before the answer.
func (b *tab) pressTwice(selector string) {
	b.t.Helper()
	b.await(selector, chromedp.Evaluate[chromedp.Void](`{ const button = document.querySelector(`+quote(selector)+`); button.click(); button.click() }`))
}

// await is press for any way of pressing.
func (b *tab) await(selector string, press chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`window.pressed = document.querySelector(%s).closest("main form") ?? document.body, true`, quote(selector)))
	b.front().do(press)
	b.until("the answer to "+selector, `!window.pressed?.isConnected && document.readyState === "complete"`)
}

// fill sets fields, given as pairs of name and value. The value "on" selects a checkbox.
func (b *tab) fill(fields ...string) {
	b.t.Helper()
	for pair := range slices.Chunk(fields, 2) {
		eval[bool](b, fmt.Sprintf(`{
			const e = document.querySelector("main [name=%s]"), value = %s;
			if (e.type === "checkbox") e.checked = value === "on"; else e.value = value;
		} true`, pair[0], quote(pair[1])))
	}
}

// has checks that a reader sees the texts.
func (b *tab) has(parts ...string) {
	b.t.Helper()
	text := b.text()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			b.t.Fatalf("the page lacks %q:\n%.3000s", part, text)
		}
	}
}

// lacks checks that a reader sees none of the texts.
func (b *tab) lacks(parts ...string) {
	b.t.Helper()
	text := b.text()
	for _, part := range parts {
		if strings.Contains(text, part) {
			b.t.Fatalf("the page has %q:\n%.3000s", part, text)
		}
	}
}

// succeeded checks that the page has no error.
func (b *tab) succeeded() {
	b.t.Helper()
	if eval[bool](b, `!!document.querySelector("main [role=alert], main .verdict")`) {
		b.t.Errorf("%s has failed:\n%.3000s", eval[string](b, `location.href`), b.text())
	}
}

// eval evaluates an expression in the page.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// until waits until an expression holds. It asks again and again, because a page may be
// replaced meanwhile, and because its policy lets nobody make functions of text.
func (b *tab) until(what, expression string) {
	b.t.Helper()
	b.front()
	if !wait.Poll(waittest.Context(b.t), 20*time.Millisecond, func() bool {
		ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](expression))
		return err == nil && ok
	}) {
		b.t.Fatalf("waited %v for %s; the page has:\n%s", patience, what, b.text())
	}
}

// text is what a reader sees.
func (b *tab) text() string {
	b.t.Helper()
	return eval[string](b, `document.body.innerText`)
}

// shows is an expression that holds when a reader sees a text.
func shows(text string) string { return "document.body.innerText.includes(" + quote(text) + ")" }

// quote returns a JavaScript literal.
func quote(text string) string { return string(must.OrPanic(json.Marshal(text))) }
