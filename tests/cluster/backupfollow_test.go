package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// backupProcess is a running `kvorum snapshot save --follow`.
type backupProcess struct{ *harness.Process }

func startBackup(ctx context.Context, t *testing.T, programs, dir, url string, flags ...string) backupProcess {
	t.Helper()
	args := append([]string{"snapshot", "save", "--follow", dir, "--server", url, "--timeout", "1m"}, flags...)
	return backupProcess{harness.Background(t, exec.CommandContext(ctx, filepath.Join(programs, "kvorum"), args...))}
}

func (p backupProcess) interrupt(t *testing.T) {
	t.Helper()
	p.Signal(os.Interrupt)
	if p.Wait() != 0 {
		t.Fatalf("exit code %d after an interrupt", p.Wait())
	}
}

func (p backupProcess) fails(t *testing.T, want string) {
	t.Helper()
	if code := p.Wait(); code != 1 || !strings.Contains(p.Log(), want) {
		t.Fatalf("exit code %d, want 1 and %q", code, want)
	}
}

// putAll writes a value to the keys /0, /1, ... and returns the last revision.
func putAll(ctx context.Context, t *testing.T, cl *client.Client, keys int, value string) (revision int64) {
	t.Helper()
	for i := range keys {
		r, err := cl.Put(ctx, fmt.Sprint("/", i), []byte(value))
		must.OK(t, err)
		revision = r.Revision
	}
	return revision
}

// backedUp waits until the backup in dir reaches a revision.
func backedUp(c *harness.Cluster, dir string, revision int64) (all []backup.Summary) {
	c.Until("the backup to catch up", func(context.Context) bool {
		var err error
		all, err = backup.Summaries(dir)
		return err == nil && all[len(all)-1].LastRevision >= revision
	})
	return all
}

func clusterUID(c *harness.Cluster, cl *client.Client) string {
	return c.AwaitStatus("the cluster's UID", cl, 0, func(s *kvpb.StatusResponse) bool { return s.ClusterUid != "" }).ClusterUid
}

// A cluster with the same names takes the address. Neither the running backup nor a
// restarted one records its changes.
func TestFollowRefusesAnotherCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, dir := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup")
	uid := clusterUID(c, cl)
	running := startBackup(ctx, t, harness.Bin(), dir, c.URLs[0])
	last := putAll(ctx, t, cl, 2, "production")
	backedUp(c, dir, last)

	harness.Wipe(c.Nodes[0])
	c.Nodes[0].Start()
	if clusterUID(c, cl) == uid {
		t.Fatalf("both clusters have the UID %s", uid)
	}
	putAll(ctx, t, cl, 10, "staging")
	running.fails(t, "another cluster")
	startBackup(ctx, t, harness.Bin(), dir, c.URLs[0]).fails(t, "another cluster")
	if all := backedUp(c, dir, last); len(all) != 1 || all[0].LastRevision != last || all[0].ClusterUID != uid {
		t.Errorf("the backup is %+v, want revision %d of %s", all, last, uid)
	}
}

// A backup that 0.2.0 began has no UID. It is not continued, but restored.
func TestFollowedBackupOfRelease(t *testing.T) {
	t.Parallel()
	released := harness.OldRelease(t, 2)
	c := harness.StartFrom(t, released, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, dir := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup")
	old := startBackup(ctx, t, released, dir, c.URLs[0])
	backedUp(c, dir, putAll(ctx, t, cl, 2, "released"))
	old.interrupt(t)

	node := c.Nodes[0]
	restartFrom(t, node, harness.Bin())
	startBackup(ctx, t, harness.Bin(), dir, c.URLs[0]).fails(t, "use a new directory")

	node.Restore(dir)
	node.Start()
	clusterUID(c, cl)
	if kv, err := cl.Get(ctx, "/1"); err != nil || string(kv.Value) != "released" || !kv.Time.IsZero() {
		t.Errorf("the restored key is %+v, %v", kv, err)
	}
}

// New bases leave no gap, and old ones are pruned. Without a majority the backup exits,
// although the remaining node still answers the feed.
func TestFollowRotatesAndStalls(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	ctx, cl, dir := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup")
	p := startBackup(ctx, t, harness.Bin(), dir, c.URLs[0], "--base-every", "1ms", "--keep-bases", "2")
	first := backedUp(c, dir, 1)[0].Revision
	var all []backup.Summary
	c.Until("the first base to be pruned", func(context.Context) bool {
		all = backedUp(c, dir, putAll(ctx, t, cl, 2, "v"))
		return len(all) == 2 && all[0].Revision > first
	})
	p.interrupt(t)
	if all[0].LastRevision != all[1].Revision || all[1].Time.Before(all[0].LastTime) {
		t.Errorf("the second base does not continue the first: %+v", all)
	}
	harness.Run(t, "kvorum", "snapshot", "status", dir)

	p = startBackup(ctx, t, harness.Bin(), dir, c.URLs[0], "--stall-timeout", "4s")
	last := putAll(ctx, t, cl, 1, "v")
	c.Until("the backup to follow the feed", func(context.Context) bool {
		all, err := backup.Summaries(dir)
		return err == nil && all[len(all)-1].LastRevision == last || !p.Running() // a slow machine stalls too
	})
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	p.fails(t, "no progress for 4s")
}

// A node that is given the data directory of its namesake in another cluster exits, and
// does not disturb the cluster.
func TestDataOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	ctx, cl, node := bounded(t), c.Client(), c.Nodes[0]
	dir, foreign, own := node.Flag("--data-dir"), filepath.Join(t.TempDir(), "foreign"), filepath.Join(t.TempDir(), "own")
	move := func(from, to string) {
		must.OK(t, os.Rename(from, to))
	}
	clusterUID(c, cl)
	putAll(ctx, t, cl, 20, "staging")
	c.AwaitStatus("a checkpoint", cl, 0, func(s *kvpb.StatusResponse) bool { return s.CheckpointIndex == s.AppliedIndex })
	node.Signal(os.Interrupt)
	node.Wait()
	move(dir, foreign)
	harness.Wipe(c.Nodes[1:]...)
	harness.StartAll(c.Nodes)
	clusterUID(c, cl)
	putAll(ctx, t, cl, 1, "production")

	node.Kill()
	move(dir, own)
	move(foreign, dir)
	node.Start()
	if code := node.Wait(); code == 0 || !strings.Contains(node.Log(), "belongs to another cluster with the same node names") {
		t.Fatalf("the node ends with code %d", code)
	}
	move(dir, foreign)
	move(own, dir)
	node.Start()
	if kv, err := cl.Get(ctx, "/0"); err != nil || string(kv.Value) != "production" {
		t.Errorf("/0 is %q, %v", kv.Value, err)
	}
	sameDigests(t, c)
}

// backupReported reports whether a node has the time of a backup in its metrics.
func backupReported(t *testing.T, node *harness.Process) bool {
	_, text := must.HTTPGet(t, monitorOf(node)+"/metrics")
	return regexp.MustCompile(`(?m)^kvorum_backup_last_success_timestamp_seconds [1-9]`).MatchString(text)
}

// Only a user who may take backups can update the metric of the last one.
func TestBackupRoleAndMetric(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true, NodeFlags: []string{"--metrics-listen", "127.0.0.1:0"}})
	ctx, operator := bounded(t), c.Operator(0)
	clusterUID(c, operator)
	change := func(changes ...*client.AuthChange) {
		must.OK(t, must.Err(operator.ChangeUsers(ctx, changes...)))
	}
	c.EnableUsers(client.AddUser(&client.Login{Name: "u", Password: "pw"}), client.AddRole("reader"), client.AddRole("kvorum:backup"),
		client.GrantSpan("reader", client.MayRead, client.All()), client.GrantRole("u", "reader"))
	url := strings.Replace(c.URLs[0], "://", "://u:pw@", 1)
	reader := connect.Client(t, url)
	for _, err := range []error{reader.BackupSaved(ctx), reader.Backup(ctx, nil, func([]byte) error { return nil })} {
		if api.KindOf(err) != api.KindPermissionDenied || backupReported(t, c.Nodes[0]) {
			t.Fatalf("without the role: %v", err)
		}
	}
	change(client.GrantRole("u", "kvorum:backup"))
	c.Until("a backup to be reported", func(context.Context) bool { // the report may time out
		command(t, harness.Bin(), url, "snapshot", "save", filepath.Join(t.TempDir(), "backup"))
		return backupReported(t, c.Nodes[0])
	})
}
