package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/testseed"
)

// A cluster of each release is updated node by node, in any order, while it
// is written to and watched. One node goes back once, as after an update that
// somebody regrets. Programs of both versions work with every mixture; nothing
// acknowledged is lost, no watcher misses anything, and all states are equal.
func TestUpdatedNodeByNode(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, testUpdatedNodeByNode)
}

func testUpdatedNodeByNode(t *testing.T, released string) {
	// Later releases have times, notes and retention rules.
	timed := !harness.IsRelease(released, 1) && !harness.IsRelease(released, 2)
	c := harness.StartFrom(t, released, harness.Options{Fanouts: 2, Gateways: 1})
	ctx, cl := bounded(t), c.Client()
	command(t, released, c.URLs[0], "put", "--ttl", "1h", "/kept/leased", "since the first release")
	first, err := cl.Put(ctx, "/kept/first", nil)
	must.OK(t, err)
	all := watch(t, ctx, c, client.Prefix("/load/"))
	l := startLoad(t, c, 8)
	l.await(c, 200)

	var untimed int64 // a revision from before the last node was upgraded
	order := testseed.New(t).Perm(len(c.Nodes))
	for _, step := range []struct {
		node     int
		programs string
	}{{order[0], harness.Bin()}, {order[0], released}, {order[0], harness.Bin()}, {order[1], harness.Bin()}, {order[2], harness.Bin()}} {
		if !timed {
			checkNoteRefused(t, c, cl)
			checkRetentionRefused(t, c, cl)
		}
		before, err := cl.Put(ctx, "/kept/before", nil)
		must.OK(t, err)
		if !timed {
			untimed = before.Revision
		}
		restartFrom(t, c.Nodes[step.node], step.programs)
		c.AwaitStatus("the node to answer reads", cl, step.node, (*kvpb.StatusResponse).GetReady)
		l.await(c, 200)
		l.slow.Store(true)
		for _, url := range c.URLs {
			for _, programs := range []string{released, harness.Bin()} {
				command(t, programs, url, "put", "/kept/written", url+programs)
				if got := command(t, programs, url, "get", "/kept/written"); got != url+programs+"\n" {
					t.Errorf("%s at %s reads %q after its own put", programs, url, got)
				}
			}
		}
		l.slow.Store(false)
		l.await(c, 50) // the next restart meets the full load
	}
	for _, p := range append(c.Fanouts, c.Gateways...) {
		restartFrom(t, p, harness.Bin())
		l.await(c, 200)
	}
	l.stop()
	l.verify(t, ctx, cl)
	if kv, err := cl.Get(ctx, "/kept/leased"); err != nil || string(kv.Value) != "since the first release" || kv.TTL == 0 {
		t.Errorf("a key that the first release wrote is %+v now: %v", kv, err)
	}
	end, err := cl.Put(ctx, "/load/end", nil)
	must.OK(t, err)
	c.Until("the watcher of the load", func(context.Context) bool {
		evs := all.snapshot()
		return len(evs) > 0 && evs[len(evs)-1].Position.Revision >= end.Revision
	})
	checkWatched(t, ctx, cl, all.snapshot(), first.Revision)
	checkTimesBegan(t, ctx, c, cl, untimed)
	refuses(t, c, released)
	sameDigests(t, c)
}

// refuses has a node go back once more: the released program says why it cannot go on,
// and changes nothing.
func refuses(t *testing.T, c *harness.Cluster, released string) {
	t.Helper()
	p := c.Nodes[0]
	c.Until("the new cluster version", func(context.Context) bool {
		identity, err := os.ReadFile(filepath.Join(p.Flag("--data-dir"), "IDENTITY"))
		return err == nil && strings.Contains(string(identity), `"format":10`)
	})
	p.Signal(syscall.SIGTERM)
	p.Wait()
	p.From(released)
	p.Start()
	if code := p.Wait(); code == 0 || !strings.Contains(p.Log(), "format 10") {
		t.Errorf("the released program ends with code %d on newer data", code)
	}
	p.From(harness.Bin())
	p.Start()
}

// restartFrom stops a process in order and starts it with other programs.
func restartFrom(t *testing.T, p *harness.Process, programs string) {
	t.Helper()
	p.Terminate()
	p.From(programs)
	p.Start()
}

// command runs a command of kvorum and returns what it prints.
func command(t *testing.T, programs, url, name string, args ...string) string {
	t.Helper()
	return harness.Output(t, exec.Command(filepath.Join(programs, "kvorum"), append([]string{name, "--server", url, "--timeout", "30s"}, args...)...))
}
