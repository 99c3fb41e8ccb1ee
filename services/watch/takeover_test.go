package watch_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/services/watch"
	"github.com/kvorum/kvorum/tests/harness"
)

// childArgs makes this test binary run as kvorum-watch.
const childArgs = "KVORUM_WATCH_TEST_ARGS"

func TestMain(m *testing.M) {
	if args, ok := os.LookupEnv(childArgs); ok {
		svc.Main("kvorum-watch", func(ctx context.Context, _ []string) error { return watch.Main(ctx, strings.Fields(args)) })
	}
	os.Exit(m.Run())
}

// child starts kvorum-watch as a process of its own.
func child(t *testing.T, args string) *harness.Process {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childArgs+"="+args)
	return harness.Background(t, cmd)
}

// replicas starts processes that are ready: the first publishes, the others
// stand by.
func replicas(t *testing.T, n *node, names ...string) map[string]*harness.Process {
	t.Helper()
	file := must.TempFile(t, "secret", secret)
	procs := make(map[string]*harness.Process)
	for i, name := range names {
		procs[name] = child(t, fmt.Sprintf("--name %s --routes %s --secret-file %s", name, n.bus.RouteAddress(), file))
		n.followed(i + 1)
	}
	waittest.Until(t, "one of them publishes", func() bool { return n.holds() != "" })
	return procs
}

// publisher is the process that has the grant.
func publisher(n *node) string {
	name, _, _ := strings.Cut(n.holds(), ".")
	return name
}

func TestTakeover(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]os.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGTERM} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t)
			procs := replicas(t, n, "watch-1", "watch-2")
			w := follow(t, n)
			ctx, cancel := context.WithCancel(t.Context())
			written := make(chan int64)
			go func() { // writers go on all the time
				for r := int64(0); ; r++ {
					if ctx.Err() != nil {
						written <- r
						return
					}
					n.commit(fmt.Sprintf("/a/%d", r%7), "/b")
					time.Sleep(100 * time.Microsecond)
				}
			}()
			w.until(100)
			first := publisher(n)
			procs[first].Signal(end)
			waittest.Until(t, "the other publishes", func() bool { p := publisher(n); return p != "" && p != first })
			before := w.epoch
			for w.epoch == before {
				w.next()
			}
			w.until(w.at.Revision + 100)
			cancel()
			w.until(<-written)
			w.complete(n)
			if w.back {
				t.Error("an event of the old epoch came after one of the new")
			}
		})
	}
}

// A holder that was stopped for longer than its grant publishes nothing when it
// goes on, although its requests for the grant and events of the feed wait for
// it.
func TestPausedHolder(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	procs := replicas(t, n, "watch-1", "watch-2")
	w := follow(t, n)
	n.commit("/a")
	w.until(1)
	first := publisher(n)
	procs[first].Signal(syscall.SIGSTOP)
	n.commit("/b") // the stopped one gets it too
	waittest.Until(t, "the other publishes", func() bool { p := publisher(n); return p != "" && p != first })
	n.commit("/c")
	w.until(3)
	procs[first].Signal(syscall.SIGCONT)
	n.followed(2)
	for i := range 50 {
		n.commit(fmt.Sprintf("/d/%d", i))
	}
	w.until(53)
	w.complete(n)
	if w.back {
		t.Error("the stopped holder published under its old grant")
	}
}

// Who gives up the grant says so, and the others need not wait for silence.
func TestReleaseIsTold(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	nc, err := n.bus.Internal()
	if err != nil {
		t.Fatal(err)
	}
	told := make(chan *nats.Msg, 1)
	if _, err := nc.ChanSubscribe("feed.released", told); err != nil {
		t.Fatal(err)
	}
	stop := start(t, n, "watch-1", 0)
	waittest.Until(t, "it publishes", func() bool { return n.holds() != "" })
	history(t, dial(t, n), api.SubjectHistory, &kvpb.HistoryRequest{})
	stop()
	select {
	case <-told:
	case <-time.After(patience):
		t.Error("nobody is told")
	}
}

func TestUsage(t *testing.T) {
	for args, says := range map[string]string{
		"--frobnicate":               "unknown flag",
		"--routes a:1":               "--name is missing",
		"--name w":                   "--routes is missing",
		"--name w --routes a:1 more": "unexpected argument",
		"--name w --routes a:1 --secret-file x --window-bytes 5": "--window-bytes",
	} {
		if p := child(t, args); p.Wait() != svc.ExitUsage || !strings.Contains(p.Log(), says) {
			t.Errorf("%s: exit code %d, %s", args, p.Wait(), p.Log())
		}
	}
}
