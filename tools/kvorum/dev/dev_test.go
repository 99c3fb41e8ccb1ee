package dev

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

func TestUsage(t *testing.T) {
	tests := []struct {
		args, want string
		code       int
	}{
		{"--help", "usage: kvorum dev", 0},
		{"--nodes 2", "1, 3, 5 or 7", 2},
		{"--nodes 0", "1, 3, 5 or 7", 2},
		{"--fanouts 4", "0 to 3", 2},
		{"--client-host here", "not an IP address", 2},
		{"--client-port 65530", "not a valid port", 2},
		{"--log-level loud", "loud", 2},
		{"--nodse 3", "unknown flag", 2},
		{"here", "unexpected argument", 2},
	}
	for _, tt := range tests {
		var out bytes.Buffer
		if code := Main(context.Background(), strings.Fields(tt.args), &out, &out); code != tt.code || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: code %d, %q; want %d, %q", tt.args, code, &out, tt.code, tt.want)
		}
	}
}

func TestMissingProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var stderr bytes.Buffer
	code := Main(context.Background(), []string{"--data-dir", t.TempDir()}, &stderr, &stderr)
	if code != 1 || !strings.Contains(stderr.String(), "make build") {
		t.Errorf("code %d, %q", code, &stderr)
	}
}

func TestLayoutIsKept(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	first := open(t, options{dataDir: dir, nodes: 3})
	secret, err := os.ReadFile(first.secret())
	if err != nil || len(secret) < 64 {
		t.Fatalf("secret %q, %v", secret, err)
	}
	if info, _ := os.Stat(first.secret()); info.Mode().Perm() != 0o600 {
		t.Errorf("the secret's mode is %v", info.Mode())
	}
	// A route port that somebody else has by now is replaced, the rest stays.
	taken, err := net.Listen("tcp", address(first.ports[1].Route))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	again := open(t, options{dataDir: dir})
	for i := range first.ports {
		a, b := first.ports[i], again.ports[i]
		if a.Peer != b.Peer || (a.Route != b.Route) != (i == 1) {
			t.Errorf("%s: ports %+v became %+v", name(i), a, b)
		}
	}
	if now, _ := os.ReadFile(again.secret()); !bytes.Equal(now, secret) {
		t.Error("the secret changed")
	}
	os.WriteFile(filepath.Join(dir, savedFile), []byte("{"), 0o600)
	if _, _, err := openLayout(options{dataDir: dir}); err == nil {
		t.Error("a broken dev.json was taken for none")
	}
}

func TestLayoutConflicts(t *testing.T) {
	dir := t.TempDir()
	_, unlock, err := openLayout(options{dataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := openLayout(options{dataDir: dir}); err == nil || !strings.Contains(err.Error(), "another kvorum dev") {
		t.Errorf("a folder in use: %v", err)
	}
	unlock()

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	_, _, err = openLayout(options{dataDir: dir, clientPort: port})
	if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), "--client-port") || !strings.Contains(err.Error(), strconv.Itoa(port)) {
		t.Errorf("a taken port: %v", err)
	}
}

// The port of the console is taken: another one will do, unless the user has chosen it.
func TestConsolePort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	opts := options{dataDir: t.TempDir(), consolePort: taken.Addr().(*net.TCPAddr).Port}
	if l := open(t, opts); l.console == 0 || l.console == opts.consolePort || !strings.Contains(l.announce(), l.page()) {
		t.Errorf("port %d instead of %d:\n%s", l.console, opts.consolePort, l.announce())
	}
	opts.consoleGiven = true
	if _, _, err := openLayout(opts); !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), "--console-port") {
		t.Errorf("a taken port: %v", err)
	}
}

// What the user has started again is found by the command line that dev advises, and
// nothing else is.
func TestStrays(t *testing.T) {
	l := &layout{dir: "/d", host: "127.0.0.1", ports: []nodePorts{{client: 1}, {client: 2}, {client: 3}}, fanouts: 1, etcd: 2379, console: 4280}
	other := &layout{dir: "/other", host: "127.0.0.1", ports: make([]nodePorts, 3), fanouts: 2, etcd: 2379, console: 4280}
	children := func(l *layout) []*child {
		return slices.Concat(l.nodeChildren("/b/kvorum-node", "info"), l.fanoutChildren("/b/kvorum-watch", "info"), l.gatewayChildren("/b/kvorum-etcd", "info"),
			l.consoleChildren("/b/kvorum-console", "info"))
	}
	running := map[int][]string{1: {"sh"}, 2: {"vi", "/d/secret"}, 3: {"kvorum-watch", "--name", "mine", "--secret-file", "/d/secret"}, 4: {"x", "--name"}}
	for i, ch := range children(other) {
		running[100+i] = ch.argv
	}
	if found := l.strays(running); len(found) > 0 {
		t.Errorf("found %v among others", found)
	}
	all := children(l)
	for i, ch := range all {
		running[200+i] = ch.argv
	}
	found := l.strays(running)
	if len(found) != len(all) {
		t.Errorf("found %v of %d", found, len(all))
	}
	for _, s := range found {
		if want := all[s.pid-200].name; s.name != want {
			t.Errorf("process %d is %s, want %s", s.pid, s.name, want)
		}
	}
}

// A cluster whose last node was started again by the user goes on, and says at its
// end what it leaves.
func TestClusterKeepsStrays(t *testing.T) {
	c, stdout, stderr := fake(t, polite)
	c.strays = func() []stray { return []stray{{name(0), 4711}} }
	killWhenReady(t, stdout, c.children...)
	ctx, cancel := context.WithCancel(context.Background())
	stderr.onWrite = func(string) { cancel() } // by word of the killed one
	err := c.run(ctx, func() string { return "" }, func(context.Context) error { waitLog(t, c.children...); return nil })
	if err != nil || !strings.Contains(stderr.String(), "kill 4711") {
		t.Errorf("%v, stderr %q", err, stderr)
	}
}

func TestCommands(t *testing.T) {
	l := &layout{dir: "/d", host: "127.0.0.1", ports: []nodePorts{{Peer: 1, Route: 2, client: 3}, {Peer: 4, Route: 5, client: 6}, {Peer: 7, Route: 8, client: 9}}}
	node := shell.Join(l.nodeChildren("/b/kvorum-node", "info")[1].argv...)
	want := "/b/kvorum-node --name node-2 --peers node-1=127.0.0.1:1,node-2=127.0.0.1:4,node-3=127.0.0.1:7 --data-dir /d/node-2" +
		" --listen 127.0.0.1:6 --peer-listen 127.0.0.1:4 --route-listen 127.0.0.1:5 --routes 127.0.0.1:2,127.0.0.1:8 --secret-file /d/secret --log-level info --nats-kv"
	if node != want {
		t.Errorf("got  %s\nwant %s", node, want)
	}
	l.dir, l.fanouts = "/it's here", 1
	watch := shell.Join(l.fanoutChildren("/b/kvorum-watch", "warn")[0].argv...)
	want = `/b/kvorum-watch --name watch-1 --routes 127.0.0.1:2,127.0.0.1:5,127.0.0.1:8 --secret-file '/it'\''s here/secret' --route-listen 127.0.0.1:0 --log-level warn`
	if watch != want {
		t.Errorf("got  %s\nwant %s", watch, want)
	}
}

// Whoever serves all of a machine's addresses is reached on this machine's own.
func TestAddresses(t *testing.T) {
	for host, want := range map[string]string{"127.0.0.1": "127.0.0.1:1", "0.0.0.0": "127.0.0.1:1", "::": "127.0.0.1:1", "::1": "[::1]:1", "10.1.2.3": "10.1.2.3:1"} {
		l := layout{host: host}
		if got := l.reach(1); got != want || l.listen(1) != net.JoinHostPort(host, "1") {
			t.Errorf("%s: reached at %s, listening at %s", host, got, l.listen(1))
		}
	}
}

// info begins a line that stays in the log file.
const info = "time=0 level=INFO "

// polite stops on SIGTERM, stubborn does not, failing never starts.
const (
	polite   = `trap 'echo ` + info + `bye; exit 0' TERM; echo ` + info + `up; while :; do sleep 0.05; done`
	stubborn = `trap '' TERM; echo ` + info + `up; while :; do sleep 0.05; done`
	failing  = `echo no disk >&2; exit 3`
)

func TestClusterStops(t *testing.T) {
	tests := []struct {
		script      string
		grace       time.Duration
		log, stderr string
	}{
		{polite, time.Hour, info + "up\n" + info + "bye", ""},
		{stubborn, time.Millisecond, info + "up", "kvorum dev: node-1 did not stop within 1ms: killing it\n"},
	}
	for _, tt := range tests {
		c, _, stderr := fake(t, tt.script)
		c.grace = tt.grace
		ctx, cancel := context.WithCancel(context.Background())
		err := c.run(ctx, func() string { return "" }, func(context.Context) error {
			waitLog(t, c.children...)
			cancel()
			return nil
		})
		node := c.children[0]
		if err != nil || stderr.String() != tt.stderr || node.lastWords() != tt.log {
			t.Errorf("%v, stderr %q, log %q; want %q, %q", err, stderr, node.lastWords(), tt.stderr, tt.log)
		}
		if _, err := os.Stat(node.pidFile()); err == nil {
			t.Errorf("%s is left over", node.pidFile())
		}
	}
}

func TestWarningsReachStderr(t *testing.T) {
	const script = `trap 'echo time=0 level=WARN peer gone; echo cannot close; exit 1' TERM
		echo ` + info + `up; echo time=0 level=WARN slow; while :; do sleep 0.05; done`
	for name, ready := range map[string]func(context.Context) error{
		"ready":    func(context.Context) error { return nil },
		"starting": func(ctx context.Context) error { <-ctx.Done(); return nil },
	} {
		c, _, stderr := fake(t, script)
		c.grace = time.Hour
		ctx, cancel := context.WithCancel(waittest.Context(t))
		stderr.onWrite = func(string) { cancel() }
		err := c.run(ctx, func() string { return "" }, ready)
		if want := "node-1: time=0 level=WARN slow\nnode-1: cannot close\n"; err != nil || stderr.String() != want || !errors.Is(ctx.Err(), context.Canceled) {
			t.Errorf("%s: %v, %v, stderr %q; want %q", name, err, ctx.Err(), stderr, want)
		}
	}
}

func TestClusterLosesNodes(t *testing.T) {
	c, stdout, stderr := fake(t, polite, polite)
	c.add(&child{name: "watch-1", dir: c.children[0].dir, argv: []string{"sh", "-c", polite}})
	killWhenReady(t, stdout, c.children[:2]...)
	err := c.run(context.Background(), func() string { return "hello\n" }, func(context.Context) error { waitLog(t, c.children...); return nil })
	if err == nil || !strings.Contains(err.Error(), "all nodes have exited") {
		t.Errorf("err = %v", err)
	}
	if got := stdout.String(); got != "hello\nready\n" {
		t.Errorf("stdout %q", got)
	}
	for _, want := range []string{"node-1 exited (signal: killed)", "node-2 exited", "  " + shell.Join(c.children[1].argv...)} {
		if !strings.Contains(stderr.String(), want) {
			t.Errorf("stderr lacks %q: %s", want, stderr)
		}
	}
	if !c.children[2].ended {
		t.Error("the fan-out was left running")
	}
}

func TestClusterNeverReady(t *testing.T) {
	c, stdout, _ := fake(t, polite, failing)
	err := c.run(context.Background(), func() string { return "hello\n" }, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	if err == nil || !strings.Contains(err.Error(), "node-2 exited") || !strings.Contains(err.Error(), "no disk") {
		t.Errorf("err = %v", err)
	}
	if stdout.String() != "" {
		t.Errorf("stdout %q", stdout)
	}
}

func open(t *testing.T, opts options) *layout {
	t.Helper()
	l, unlock, err := openLayout(opts)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	return l
}

// fake is a cluster of shell scripts.
func fake(t *testing.T, scripts ...string) (c *cluster, stdout, stderr *writer) {
	stdout, stderr = new(writer), new(writer)
	c = newCluster(stdout, stderr)
	dir := t.TempDir()
	for i, script := range scripts {
		c.add(&child{name: name(i), node: true, dir: dir, argv: []string{"sh", "-c", script}})
	}
	return c, stdout, stderr
}

// killWhenReady kills children by their pid files once "ready" is printed.
func killWhenReady(t *testing.T, stdout *writer, children ...*child) {
	stdout.onWrite = func(text string) {
		if text != "ready\n" {
			return
		}
		for _, ch := range children {
			pid, err := os.ReadFile(ch.pidFile())
			if err != nil {
				t.Error(err)
			}
			n, _ := strconv.Atoi(strings.TrimSpace(string(pid)))
			syscall.Kill(n, syscall.SIGKILL)
		}
	}
}

// waitLog waits until every child has logged that its trap is set.
func waitLog(t *testing.T, children ...*child) {
	if !wait.Until(waittest.Context(t), func() bool {
		return !slices.ContainsFunc(children, func(ch *child) bool { return ch.lastWords() != info+"up" })
	}) {
		t.Error("the scripts do not start")
	}
}

// writer is a buffer for several goroutines.
type writer struct {
	mu      sync.Mutex
	buf     bytes.Buffer
	onWrite func(text string)
}

func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.onWrite != nil {
		w.onWrite(string(p))
	}
	return w.buf.Write(p)
}

func (w *writer) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.String()
}
