package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// startWithUsers starts a store with authentication, whose user "link" is root, and a hub that
// offers it under the prefix "eu". The key /greeting is "hello".
func startWithUsers(t *testing.T, o hubtest.Options) (*harness.Cluster, *hubtest.Hub) {
	t.Helper()
	store := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	store.EnableUsers(harness.User("link", "link", "root")...)
	o.Servers, o.Stores = 1, []hubtest.Store{{Cluster: store, Prefix: "eu", Login: "link:link"}}
	hub := hubtest.Start(t, o)
	_, err := connect(t, hub, "eu").Put(waittest.Context(t), "/greeting", []byte("hello"))
	must.OK(t, err)
	return store, hub
}

func TestProgramsInOperatorMode(t *testing.T) {
	t.Parallel()
	store, hub := startWithUsers(t, hubtest.Options{Operator: true})
	t.Run("command line", func(t *testing.T) { testCommandLine(t, store, hub) })
	t.Run("gateway", func(t *testing.T) { testGateway(t, store, hub) })
	t.Run("console", func(t *testing.T) {
		flags := []string{"--nats", hub.URL(hubtest.App), "--subject-prefix", "eu", "--creds", hub.Creds(hubtest.App)}
		wantUsageError(t, "every visitor acts as", "kvorum-console", append(flags, "--listen", "0.0.0.0:0")...)
		if page := startConsole(t, store, flags...).get("/key?key=/greeting"); !strings.Contains(page, "hello") {
			t.Errorf("the key's page:\n%s", page)
		}
	})
}

func wantUsageError(t *testing.T, says, program string, args ...string) {
	t.Helper()
	out, err := run(t, nil, program, args...)
	if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.ExitCode() != 2 || !strings.Contains(out, says) {
		t.Errorf("%s %v: %q, %v; want exit code 2 and %q", program, args, out, err, says)
	}
}

// saveContext writes a context as the nats command line does, and returns the variable that
// leads to it.
func saveContext(t *testing.T, name string, settings map[string]string) string {
	home := t.TempDir()
	dir := filepath.Join(home, "nats", "context")
	text, err := json.Marshal(settings)
	must.OK(t, errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name+".json"), text, 0o600)))
	return "XDG_CONFIG_HOME=" + home
}

func testCommandLine(t *testing.T, store *harness.Cluster, hub *hubtest.Hub) {
	server, creds, secret := hub.URL(hubtest.App), hub.Creds(hubtest.App), store.Nodes[0].Flag("--secret-file")
	contexts := saveContext(t, "hub", map[string]string{"url": server, "creds": creds, "inbox_prefix": "_APP"})
	otherAccount := saveContext(t, "hub", map[string]string{"url": server, "user": "nobody", "password": "nothing"})
	for name, c := range map[string]struct{ env, flags []string }{
		"flags": {nil, []string{"--server", server, "--creds", creds, "--subject-prefix", "eu", "--inbox-prefix", "_APP"}},
		"variables": {[]string{"KVORUM_SERVER=" + server, "KVORUM_CLI_CREDS=" + creds, "KVORUM_CLI_SUBJECT_PREFIX=eu",
			"KVORUM_CLI_SECRET_FILE=" + secret}, nil},
		"context before variables": {[]string{contexts, "KVORUM_SERVER=" + store.URLs[0], "KVORUM_USER=root:wrong"},
			[]string{"--context", "hub", "--subject-prefix", "eu"}},
		"context from a variable": {[]string{contexts, "KVORUM_CLI_CONTEXT=hub", "KVORUM_CLI_SUBJECT_PREFIX=eu"}, nil},
		"flags before context":    {[]string{otherAccount}, []string{"--context", "hub", "--creds", creds, "--subject-prefix", "eu"}},
		"flags before variables": {[]string{contexts, "KVORUM_CLI_CONTEXT=hub", "KVORUM_CLI_SECRET_FILE=" + secret},
			[]string{"--server", store.URLs[0]}},
	} {
		if out, err := run(t, c.env, "kvorum", append(c.flags, "get", "/greeting")...); err != nil || out != "hello" {
			t.Errorf("%s: %q, %v", name, out, err)
		}
	}
	env := []string{contexts, "KVORUM_CLI_CONTEXT=hub", "KVORUM_CLI_SUBJECT_PREFIX=eu"}
	for _, args := range [][]string{{"status"}, {"lock", "job", "--", "true"}, {"snapshot", "save", filepath.Join(t.TempDir(), "backup")}} {
		if out, err := run(t, env, "kvorum", args...); err != nil {
			t.Errorf("kvorum %v: %v\n%s", args, err, out)
		}
	}
	if out, err := run(t, nil, "kvorum", "--server", server, "get", "/greeting"); err == nil || !strings.Contains(out, "--creds") {
		t.Errorf("without credentials: %q, %v", out, err)
	}
	wantUsageError(t, `NATS context "missing"`, "kvorum", "--context", "missing", "get", "/greeting")
	wantUsageError(t, "must not be sent to a NATS hub", "kvorum", "--server", server, "--subject-prefix", "eu", "--secret-file", secret, "get", "/greeting")
}

func testGateway(t *testing.T, store *harness.Cluster, hub *hubtest.Hub) {
	flags := []string{"--nats", hub.URL(hubtest.App), "--subject-prefix", "eu", "--creds", hub.Creds(hubtest.App)}
	wantUsageError(t, "every etcd client acts as", "kvorum-etcd", append(flags, "--listen", "0.0.0.0:0")...)
	wantUsageError(t, "must not be sent to a NATS hub", "kvorum-etcd", append(flags, "--secret-file", store.Nodes[0].Flag("--secret-file"))...)

	ctx, address := waittest.Context(t), harness.FreePorts(t, 1)[0]
	harness.NewProcess(t, "gateway", filepath.Join(harness.Bin(), "kvorum-etcd"), append(flags, "--listen", address)...).Start()
	config := clientv3.Config{Endpoints: []string{address}, Context: ctx, Logger: zap.NewNop()}
	etcd, err := clientv3.New(config)
	must.OK(t, err)
	defer etcd.Close()
	got, err := etcd.Get(ctx, "/greeting")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "hello" {
		t.Fatalf("get: %v, %v", got, err)
	}
	events := etcd.Watch(ctx, "/etcd", clientv3.WithRev(got.Header.Revision+1))
	_, err = etcd.Put(ctx, "/etcd", "value")
	must.OK(t, err)
	if r := <-events; len(r.Events) != 1 || string(r.Events[0].Kv.Value) != "value" {
		t.Errorf("watch: %v, %v", r.Events, r.Err())
	}
	session, err := concurrency.NewSession(etcd)
	must.OK(t, err)
	must.OK(t, errors.Join(concurrency.NewMutex(session, "/lock").Lock(ctx), session.Close()))
	_, err = etcd.Status(ctx, address)
	must.OK(t, err)

	// A client that logs in would expect its own permissions.
	if _, err := etcd.Authenticate(ctx, "root", "root"); err == nil || !strings.Contains(err.Error(), "behind a NATS hub") {
		t.Errorf("login: %v", err)
	}
}

// In account mode, visitors log in as users of the hub.
func TestConsoleLoginInAccountMode(t *testing.T) {
	t.Parallel()
	store, hub := startWithUsers(t, hubtest.Options{Config: "no_auth_user: " + hubtest.App})
	b := startConsole(t, store, "--nats", hub.Addresses[0], "--subject-prefix", "eu")
	for user, password := range map[string]string{hubtest.App: "wrong", "": ""} {
		if b.login(user, password) {
			t.Fatalf("user %q with password %q is accepted", user, password)
		}
	}
	if !b.login(hubtest.App, "secret") {
		t.Error("the hub's user is refused")
	}

	t.Run("a leaf node that checks no passwords", func(t *testing.T) {
		address, config := harness.FreePorts(t, 1)[0], filepath.Join(t.TempDir(), "leaf.conf")
		text := fmt.Sprintf("listen: %s\nleafnodes { remotes: [{ url: \"nats://link:link@%s\" }] }", address, store.Leafs[0])
		must.OK(t, os.WriteFile(config, []byte(text), 0o600))
		harness.NewProcess(t, "leaf", harness.NATSServer(t), "-c", config).Start()
		b := startConsole(t, store, "--nats", address)
		store.Until("the leaf node", func(context.Context) bool { return strings.Contains(b.get("/key?key=/greeting"), "hello") })
		if b.login("link", "wrong") {
			t.Error("a wrong password is accepted")
		}
	})
}

// browser is an HTTP client of a console.
type browser struct {
	http.Client
	t    *testing.T
	base string
}

func startConsole(t *testing.T, store *harness.Cluster, flags ...string) *browser {
	address := harness.FreePorts(t, 1)[0]
	console := harness.NewProcess(t, "console", filepath.Join(harness.Bin(), "kvorum-console"), append(flags, "--listen", address)...)
	console.Start()
	store.Until("the console", func(context.Context) bool { return strings.Contains(console.Log(), "serving the console") })
	jar, err := cookiejar.New(nil)
	must.OK(t, err)
	return &browser{Jar: jar, Timeout: timeout, t: t, base: "http://" + address}
}

func (b *browser) do(method, path string, form url.Values) string {
	req, err := http.NewRequestWithContext(b.t.Context(), method, b.base+path, strings.NewReader(form.Encode()))
	must.OK(b.t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Origin", b.base)
	resp, err := b.Do(req)
	must.OK(b.t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	must.OK(b.t, err)
	return string(page)
}

func (b *browser) get(path string) string { return b.do(http.MethodGet, path, nil) }

// login reports whether the console has given the browser a session.
func (b *browser) login(user, password string) bool {
	b.do(http.MethodPost, "/login", url.Values{"user": {user}, "password": {password}})
	base, err := url.Parse(b.base)
	must.OK(b.t, err)
	return len(b.Jar.Cookies(base)) > 0
}
