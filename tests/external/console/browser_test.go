package console

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// patience ends what would never finish, on any machine.
const patience = 3 * time.Minute

// tab is a browser that somebody uses to look at a console.
type tab struct {
	t       *testing.T
	ctx     context.Context
	console string // its URL
}

// of is the same browser for a part of a test.
func (b *tab) of(t *testing.T) *tab { return &tab{t, b.ctx, b.console} }

// open starts a console of a cluster, and a browser, or skips the test where there is none.
func open(t *testing.T, c *harness.Cluster) *tab {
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
	opts := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.StartTimeout(patience), chromedp.UserDataDir(t.TempDir()))
	if os.Getuid() == 0 {
		opts = append(opts, chromedp.NoSandbox)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, opts...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &tab{t: t, ctx: ctx, console: serve(t, c)}
	b.do()
	go func() { // what the page's own policy refuses is told there, too
		for m, err := range chromedp.Console(ctx) {
			if err != nil {
				return
			}
			if m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleError && !strings.Contains(m.Text, "Failed to load resource") {
				t.Errorf("the browser reports: %s", m.Text)
			}
		}
	}()
	b.login(c)
	return b
}

// serve runs a console in this process.
func serve(t *testing.T, c *harness.Cluster) string {
	cfg := console.Config{Listen: harness.FreePorts(t, 1)[0], Logger: slog.New(slog.DiscardHandler)}
	var nodes []string
	for _, at := range c.URLs {
		u, err := url.Parse(at)
		must.OK(t, err)
		u.User = nil
		nodes = append(nodes, u.String())
	}
	cfg.NATS = strings.Join(nodes, ",")
	waittest.Run(t, func(ctx context.Context) error { return console.Run(ctx, cfg) })
	return "http://" + cfg.Listen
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
	b.do(chromedp.SetValue("[name=user]", u.User.Username()), chromedp.SetValue("[name=password]", password))
	b.press("main button")
	b.until("the keys", `location.pathname === "/keys"`)
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	must.OK(b.t, chromedp.Do(b.ctx, steps...))
}

// goTo opens a page of the console. It may answer late while the cluster is in trouble.
func (b *tab) goTo(path string) {
	b.t.Helper()
	b.do(chromedp.Navigate(b.console + path))
}

// press presses a button or a link that leads to another page, and waits for that.
func (b *tab) press(selector string) {
	b.t.Helper()
	if _, err := chromedp.RunResponse(b.ctx, chromedp.Click(selector)); err != nil {
		b.t.Fatalf("%s: %v", selector, err)
	}
}

// eval evaluates an expression in the page.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// until waits until an expression holds. It asks again and again, because a page may be
// replaced meanwhile, and because its policy lets nobody make functions of text.
func (b *tab) until(what, expression string) {
	b.t.Helper()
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
func shows(text string) string {
	quoted, _ := json.Marshal(text) // a string always can
	return fmt.Sprintf("document.body.innerText.includes(%s)", quoted)
}
