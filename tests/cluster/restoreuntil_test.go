package cluster

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// followUpTo runs a continuous backup until it has a revision.
func followUpTo(t *testing.T, c *harness.Cluster, dir string, revision int64) {
	t.Helper()
	follow := startBackup(bounded(t), t, harness.Bin(), dir, c.URLs[0])
	backedUp(c, dir, revision)
	follow.interrupt(t)
}

// A restore has the keys, users, rules, buckets and retained versions of its moment, although the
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
		must.OK(t, err)
		return kv
	}
	k.ok("user", "add", "app", "--no-password")
	k.ok("retain", "/k", "--any-prefix", "--versions", "9")
	followUpTo(t, c, dir, put("/k", "secret").ModRevision)

	good := put("/k", "good")
	k.ok("user", "delete", "app")
	between := time.Now() // no revision follows until the next change of users
	k.ok("user", "add", "later", "--no-password")
	must.In(t).Get(cl.Purge(ctx, client.Key("/k"))) // without the compaction, which would leave a gap in the backup
	k.ok("retain", "/other", "--any-prefix", "--versions", "2")
	must.OK(t, cl.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b"}, new(kvpb.BucketResponse)))
	mistake := put("/k", "mistake")
	must.OK(t, cl.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "b"}, new(kvpb.BucketPurgeResponse)))
	k.ok("retain", "/k", "--remove")
	followUpTo(t, c, dir, put("/last", "").ModRevision)

	for until, want := range map[string]string{
		fmt.Sprint(good.ModRevision):          "[good secret] [app] [/k]",
		between.Format(time.RFC3339Nano):      "[good secret] [] [/k]",
		mistake.Time.Format(time.RFC3339Nano): "[mistake good] [later] [/b/ /k /other]",
	} {
		node.Restore(dir, "--until", until)
		node.Start()
		c.Leader()
		if got := fmt.Sprint(valuesOf(t, cl, "/k"), firstColumn(k.ok("user", "list")), firstColumn(k.ok("retain"))); got != want {
			t.Errorf("--until %s: versions, users and rules are %s, want %s", until, got, want)
		}
	}
}

// A running backup places each change of users between the right revisions, however fast they
// alternate.
func TestFollowOrdersUsersAndKeys(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, dir := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup")
	follow := startBackup(ctx, t, harness.Bin(), dir, c.URLs[0])
	backedUp(c, dir, 1)
	var revisions []int64 // by the number of roles
	for i := range 40 {
		revisions = append(revisions, putAll(ctx, t, cl, 1, "v"))
		add := &kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: fmt.Sprint("r", i)}}}
		must.OK(t, cl.Call(ctx, api.SubjectAuthChange, &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{add}}, new(kvpb.AuthChangeResponse)))
	}
	backedUp(c, dir, putAll(ctx, t, cl, 1, "v"))
	follow.interrupt(t)
	for want, revision := range revisions {
		pages, err := backup.Open(dir, backup.Until{Revision: revision})
		must.OK(t, err)
		roles := -1
		for err == nil {
			var p *kvpb.BackupPage
			if p, err = pages.Next(); p.GetAuth().GetContinues() {
				roles += len(p.Auth.Changes)
			} else if p.GetAuth() != nil {
				roles = len(p.Auth.Changes)
			}
		}
		pages.Close()
		if !errors.Is(err, io.EOF) || roles != want {
			t.Errorf("revision %d has %d roles, want %d; %v", revision, roles, want, err)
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
