package upgrade

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Watches get what was written while no fan-out ran, whichever side is of a release.
func TestWatches(t *testing.T) {
	released := harness.PreviousRelease(t)
	ctx := waittest.Context(t)
	unseen := func(t *testing.T, c *harness.Cluster, keys ...string) {
		t.Helper()
		c.Fanouts[0].Kill()
		txn := c.Client().Txn()
		for _, key := range keys {
			txn.Then(client.Put(key, []byte("unseen")))
		}
		must.OK(t, must.Err(txn.Commit(ctx)))
		c.Fanouts[0].Start()
	}
	t.Run("today's client", func(t *testing.T) {
		c := single(t, released)
		cl, keys, watches := c.Client(), make([]string, 50), make([]*client.Watcher, 50)
		for i := range keys {
			var err error
			keys[i] = fmt.Sprint("/w/", i)
			watches[i], err = cl.Watch(ctx, client.Key(keys[i]))
			must.OK(t, err)
		}
		unseen(t, c, keys...)
		for i, w := range watches {
			if r, err := w.Next(ctx); err != nil || len(r.Events) != 1 || r.Events[0].KV.Key != keys[i] {
				t.Fatalf("%s: %v, %v", keys[i], r, err)
			}
		}
	})
	t.Run("the released client", func(t *testing.T) {
		c := single(t, harness.Bin())
		put, err := c.Client().Put(ctx, "/w/first", []byte("seen"))
		must.OK(t, err)
		cmd := exec.CommandContext(ctx, filepath.Join(released, "kvorum"), "watch", "--server", c.URLs[0], "--timeout", "3m", "--from", fmt.Sprint(put.Revision), "/w/")
		out, err := cmd.StdoutPipe()
		must.OK(t, err)
		must.OK(t, cmd.Start())
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }() // it ends by the signal
		lines := bufio.NewScanner(out)
		expect := func(key string) {
			t.Helper()
			if !lines.Scan() || !strings.Contains(lines.Text(), key) {
				t.Fatalf("got %q, want a change of %s", lines.Text(), key)
			}
		}
		expect("/w/first")
		unseen(t, c, "/w/second")
		expect("/w/second")
	})
}
