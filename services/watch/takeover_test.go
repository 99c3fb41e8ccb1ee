package watch_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/watch"
	"github.com/kvorum/kvorum/tests/harness"
)

// childArgs makes this test binary run as kvorum-watch.
const childArgs = "KVORUM_TEST_WATCH_ARGS"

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

// replicas starts processes that follow the store.
func replicas(t *testing.T, n *node, names ...string) map[string]*harness.Process {
	t.Helper()
	file := must.TempFile(t, "secret", secret)
	procs := make(map[string]*harness.Process)
	for i, name := range names {
		procs[name] = child(t, fmt.Sprintf("--name %s --routes %s --secret-file %s", name, n.bus.RouteAddress(), file))
		n.followed(i + 1)
	}
	waittest.Until(t, "the node to choose one", func() bool { return n.fanOut() != "" })
	return procs
}

// inOrder fails unless the next live events are those of some revisions, each with a number of events.
func inOrder(t *testing.T, w *watcher, from, to int64, events int) {
	t.Helper()
	for revision := from; revision <= to; revision++ {
		for sub := range events {
			select {
			case m := <-w.live:
				got := m.Header.Get(api.HeaderRevision) + "." + m.Header.Get(api.HeaderSub)
				if want := fmt.Sprint(revision, ".", sub); got != want {
					t.Fatalf("got the event %s, want %s", got, want)
				}
			case <-time.After(patience):
				t.Fatalf("no event %d.%d", revision, sub)
			}
		}
	}
}

// A plain subscriber gets each event once and in order, although its node changes to another fan-out.
func TestTakeover(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]os.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGTERM} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t)
			procs := replicas(t, n, "watch-1", "watch-2")
			w := follow(t, n)
			ctx, cancel := context.WithCancel(t.Context())
			written := make(chan struct{})
			go func() { // writers go on all the time
				for r := int64(0); ; r++ {
					if ctx.Err() != nil {
						close(written)
						return
					}
					n.commit(fmt.Sprintf("/a/%d", r%7), "/b")
					time.Sleep(time.Millisecond)
				}
			}()
			inOrder(t, w, 1, 100, 2)
			first := n.fanOut()
			procs[first].Signal(end)
			waittest.Until(t, "the other to serve", func() bool { return n.fanOut() != "" && n.fanOut() != first })
			cancel()
			<-written
			inOrder(t, w, 101, n.commit("/a/0", "/b"), 2)
		})
	}
}

// A fan-out that was paused while the node changed to another one repeats nothing when it continues.
func TestPausedFanOut(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	procs := replicas(t, n, "watch-1", "watch-2")
	w := follow(t, n)
	inOrder(t, w, 1, n.commit("/a"), 1)
	first := procs[n.fanOut()]
	first.Signal(syscall.SIGSTOP)
	n.commit("/b")
	inOrder(t, w, 2, n.commit("/c"), 1)
	first.Signal(syscall.SIGCONT)
	n.followed(2)
	for i := range 50 {
		n.commit(fmt.Sprintf("/d/%d", i))
	}
	inOrder(t, w, 4, 53, 1)
	first.AwaitLog("ready")
}

// A fan-out that stops says so, and the node need not wait for its silence.
func TestStopIsTold(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	offers := must.In(t).Get(n.conn.SubscribeSync(delivery.SubjectOffer("node-1")))
	stop := start(t, n, "watch-1", 0)
	waittest.Until(t, "the node to choose it", func() bool { return n.fanOut() != "" })
	stop()
	for offer := (delivery.Offer{}); !offer.Stopping; {
		must.OK(t, json.Unmarshal(must.In(t).Get(offers.NextMsg(patience)).Data, &offer))
	}
}

// A new fan-out reads from the store what a node's subscribers lack. If that is compacted, the node disconnects them.
func TestStreamFromTheStore(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	stop := start(t, n, "watch-1", 0)
	w := follow(t, n)
	stop()
	n.commitMore(100<<10, "/large")
	last := n.commit("/a")
	stop = start(t, n, "watch-2", 0)
	inOrder(t, w, 1, last, 1)

	stop()
	n.commit("/lost")
	n.commit("/a")
	n.compact(n.commit("/a"))
	start(t, n, "watch-3", 0)
	waittest.Until(t, "the disconnection", func() bool { return w.nc.Stats().Reconnects > 0 })
	if len(w.live) > 0 {
		t.Errorf("%s arrived after a gap", (<-w.live).Data)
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
