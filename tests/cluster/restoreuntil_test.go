package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// followUpTo runs a continuous backup until it has a revision.
func followUpTo(t *testing.T, c *harness.Cluster, dir string, revision int64) {
	t.Helper()
	follow := exec.CommandContext(bounded(t), filepath.Join(harness.Bin(), "kvorum"), "snapshot", "save", "--follow", dir, "--server", c.URLs[0])
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	c.Until("the backup to catch up", func(context.Context) bool {
		all, err := backup.Summaries(dir)
		return err == nil && all[len(all)-1].LastRevision >= revision
	})
	_ = follow.Process.Signal(os.Interrupt) // Wait tells if it has ended before
	if err := follow.Wait(); err != nil {
		t.Fatal(err)
	}
}

// A restore has the keys, users, rules and retained versions of its moment, although the
// backup was not running then.
func TestRestoreUntilInPause(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, node, k := bounded(t), c.Client(), c.Nodes[0], commandLine{t, c}
	dir := filepath.Join(t.TempDir(), "backup")
	put := func(key, value string) client.KeyValue {
		t.Helper()
		k.ok("put", key, value)
		kv, err := cl.Get(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		return kv
	}
	k.ok("user", "add", "app", "--no-password")
	k.ok("retain", "/k", "--versions", "9")
	followUpTo(t, c, dir, put("/k", "secret").ModRevision)

	good := put("/k", "good")
	k.ok("user", "delete", "app")
	between := time.Now() // no revision follows until the next change of users
	k.ok("user", "add", "later", "--no-password")
	k.ok("retain", "/k", "--purge")
	k.ok("retain", "/other", "--versions", "2")
	mistake := put("/k", "mistake")
	k.ok("retain", "/k", "--remove")
	followUpTo(t, c, dir, put("/last", "").ModRevision)

	for until, want := range map[string]string{
		fmt.Sprint(good.ModRevision):          "[good secret] [app] [/k]",
		between.Format(time.RFC3339Nano):      "[good secret] [] [/k]",
		mistake.Time.Format(time.RFC3339Nano): "[mistake good] [later] [/k /other]",
	} {
		node.Kill()
		node.LoseDisk()
		run(t, "kvorum-node", "restore", dir, "--until", until, "--name", "node-1", "--data-dir", node.Flag("--data-dir"), "--peers", node.Flag("--peers"))
		node.Start()
		c.Leader()
		if got := fmt.Sprint(valuesOf(t, cl, "/k"), firstColumn(k.ok("user", "list")), firstColumn(k.ok("retain"))); got != want {
			t.Errorf("--until %s: versions, users and rules are %s, want %s", until, got, want)
		}
	}
}

// firstColumn returns the first cells of a table, without the heading.
func firstColumn(table string) (cells []string) {
	for _, row := range slices.Collect(strings.Lines(table))[min(1, len(table)):] {
		cells = append(cells, strings.Fields(row)[0])
	}
	return cells
}
