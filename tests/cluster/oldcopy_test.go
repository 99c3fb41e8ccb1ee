package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// copyData copies a node's data, as a snapshot of its volume does, and returns what puts
// it back.
func copyData(t *testing.T, p *harness.Process) (restore func()) {
	t.Helper()
	running := p.Running()
	if running {
		p.Signal(syscall.SIGSTOP)
	}
	dir, saved := p.Flag("--data-dir"), filepath.Join(t.TempDir(), "copy")
	must.OK(t, os.CopyFS(saved, os.DirFS(dir)))
	if running {
		p.Signal(syscall.SIGCONT)
	}
	return func() {
		p.LoseDisk()
		must.OK(t, os.CopyFS(dir, os.DirFS(saved)))
	}
}

func putLater(t *testing.T, ctx context.Context, cl *client.Client, prefix string) {
	t.Helper()
	for i := range 50 {
		must.OK(t, must.Err(cl.Put(ctx, fmt.Sprintf("%s/%d", prefix, i), []byte("v"))))
	}
}

// A node whose data was replaced by an older copy rebuilds itself, whether it has been
// started since the copy was made or not.
func TestOldCopy(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	cl := c.Client()
	putPrecious(t, ctx, cl)
	for rebuilt, started := range []bool{true, false} {
		victim := (c.Leader() + 1) % 3
		p := c.Nodes[victim]
		before := vouched(p)
		restore := copyData(t, p)
		if started {
			p.Kill()
			p.Start()
		}
		putLater(t, ctx, cl, fmt.Sprint("/later/", started))
		sameDigests(t, c)
		p.Kill()
		restore()
		p.Start()
		awaitRebuilt(t, c, victim, before)
		if !strings.Contains(p.Log(), "is an older copy of this node's own") {
			t.Errorf("%d: it does not say why", rebuilt)
		}
		sameDigests(t, c)
	}
	checkPrecious(t, ctx, cl)
}

// Nodes that are all put back together, from copies of one moment, go on from there.
func TestAllPutBack(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	putPrecious(t, ctx, c.Client())
	var restore [3]func()
	for i, p := range c.Nodes {
		p.Terminate()
		restore[i] = copyData(t, p)
	}
	harness.StartAll(c.Nodes)
	c.Leader()
	putLater(t, ctx, c.Client(), "/later")
	for i, p := range c.Nodes {
		p.Kill()
		restore[i]()
	}
	harness.StartAll(c.Nodes)
	c.Leader()
	checkPrecious(t, ctx, c.Client())
	for _, p := range c.Nodes {
		if strings.Contains(p.Log(), "cannot be trusted") {
			t.Errorf("%s takes its data for damaged", p.Name)
		}
	}
	sameDigests(t, c)
}

// Where nobody who is there knows better, an old copy can elect a leader that has
// forgotten something, members included. Who has not says so when it comes back, and keeps
// what it has.
func TestForgottenWrites(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	putPrecious(t, ctx, c.Client())
	c.Until("a cluster whose members can change", func(ctx context.Context) bool {
		resp, err := c.Client().Members(ctx)
		return err == nil && resp.ClusterVersion > 0
	})
	sameDigests(t, c)
	knows := c.Leader()
	old, away := c.Nodes[(knows+1)%3], c.Nodes[(knows+2)%3]
	restore := copyData(t, old)
	away.Kill()
	putLater(t, ctx, c.ClientOf(knows), "/forgotten")
	must.OK(t, must.Err(c.ClientOf(knows).AddMember(ctx, &client.Member{PeerAddress: "127.0.0.1:1"})))
	c.Until("the data directory to know the new member", func(context.Context) bool {
		_, m := badgerstore.Inspect(c.Nodes[knows].Flag("--data-dir"))
		return len(m.Roster.GetMembers()) == 4
	})
	c.Nodes[knows].Kill()
	old.Kill()
	restore()
	old.Start()
	away.Start()
	c.Leader()
	c.Nodes[knows].Start()
	awaitRebuilt(t, c, knows, 0)
	if !strings.Contains(c.Nodes[knows].Log(), "has applied more than the leader has") {
		t.Error("it does not say why")
	}
	if kept := files(t, c.Nodes[knows], "kept-*/log/*.wal"); len(kept) == 0 {
		t.Error("the last copy of what was forgotten is gone")
	}
	sameDigests(t, c)
	checkPrecious(t, ctx, c.Client())
}
