package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/testseed"
)

// A cluster of the previous release is updated node by node, in any order, while it is written to and watched. One node goes
// back once. Programs of both versions work with every mixture.
func TestUpdatedNodeByNode(t *testing.T) {
	t.Parallel()
	released := harness.PreviousRelease(t)
	testUpdate(t, released, func(c *harness.Cluster, cl *client.Client, l *load) (untimed int64) {
		order := testseed.New(t).Perm(len(c.Nodes))
		for _, step := range []struct {
			node     int
			programs string
		}{{order[0], harness.Bin()}, {order[0], released}, {order[0], harness.Bin()}, {order[1], harness.Bin()}, {order[2], harness.Bin()}} {
			restartFrom(t, c.Nodes[step.node], step.programs)
			c.AwaitStatus("the node to answer reads", cl, step.node, (*kvpb.StatusResponse).GetReady)
			checkCommands(t, c, l, released, harness.Bin())
		}
		return 0
	})
}

// A cluster of each release is updated after all its nodes were killed.
func TestUpdatedAfterAFullStop(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, func(t *testing.T, released string) {
		testUpdate(t, released, func(c *harness.Cluster, cl *client.Client, l *load) (untimed int64) {
			if harness.IsRelease(released, 1) || harness.IsRelease(released, 2) { // later ones have times
				untimed = must.In(t).Get(cl.Put(bounded(t), "/kept/before", nil)).Revision
			}
			harness.KillAll(c.Nodes)
			for _, p := range c.Nodes {
				p.From(harness.Bin())
			}
			harness.StartAll(c.Nodes)
			c.AwaitStatus("the node to answer reads", cl, 2, (*kvpb.StatusResponse).GetReady)
			checkCommands(t, c, l, harness.Bin())
			return untimed
		})
	})
}

// checkCommands writes and reads at each node, with the command lines of several versions.
func checkCommands(t *testing.T, c *harness.Cluster, l *load, versions ...string) {
	l.await(c, 200)
	l.slow.Store(true)
	for _, url := range c.URLs {
		for _, programs := range versions {
			command(t, programs, url, "put", "/kept/written", url+programs)
			if got := command(t, programs, url, "get", "/kept/written"); got != url+programs+"\n" {
				t.Errorf("%s at %s reads %q after its own put", programs, url, got)
			}
		}
	}
	l.slow.Store(false)
	l.await(c, 50) // the next restart meets the full load
}

// testUpdate checks that nothing acknowledged is lost, no watcher misses anything, and all states are equal. updateNodes returns a
// revision without a time, or 0.
func testUpdate(t *testing.T, released string, updateNodes func(*harness.Cluster, *client.Client, *load) (untimed int64)) {
	c := harness.StartFrom(t, released, harness.Options{Fanouts: 2, Gateways: 1})
	ctx, cl := bounded(t), c.Client()
	command(t, released, c.URLs[0], "put", "--ttl", "1h", "/kept/leased", "since the first release")
	first, err := cl.Put(ctx, "/kept/first", nil)
	must.OK(t, err)
	all := watch(t, ctx, c, client.Prefix("/load/"))
	l := startLoad(t, c, 8)
	l.await(c, 200)

	untimed := updateNodes(c, cl, l)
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
	c.AwaitVersion(len(c.Nodes), roster.Version)
	if !harness.HasTodaysFormat(released) {
		refuses(t, c, released)
	}
	sameDigests(t, c)
}

// dataFormat returns the number that a node's data directory states.
func dataFormat(t testing.TB, p *harness.Process) string {
	identity := must.In(t).Get(os.ReadFile(filepath.Join(p.Flag("--data-dir"), "IDENTITY")))
	return string(regexp.MustCompile(`"format":(\d+)`).FindSubmatch(identity)[1])
}

// refuses has a node go back once more: the released program says why it cannot go on,
// and changes nothing.
func refuses(t *testing.T, c *harness.Cluster, released string) {
	t.Helper()
	p := c.Nodes[0]
	p.Signal(syscall.SIGTERM)
	p.Wait()
	p.From(released)
	p.Start()
	if code := p.Wait(); code == 0 || !strings.Contains(p.Log(), "format "+dataFormat(t, p)) {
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
