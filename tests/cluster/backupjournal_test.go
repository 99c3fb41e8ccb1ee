package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// storeContents returns the keys, leases, users and roles of a cluster.
func storeContents(ctx context.Context, t *testing.T, cl *client.Client) *kvpb.BackupPage {
	t.Helper()
	all := &kvpb.BackupPage{}
	must.OK(t, cl.Backup(ctx, nil, func(page []byte) error { return proto.UnmarshalOptions{Merge: true}.Unmarshal(page, all) }))
	return &kvpb.BackupPage{Kvs: all.Kvs, Subs: all.Subs, Leases: all.Leases, Auth: &kvpb.BackupAuth{Changes: all.Auth.Changes}}
}

// restoreAlone replaces the data of a cluster's only node, and returns the new contents.
func restoreAlone(ctx context.Context, t *testing.T, node *harness.Process, cl *client.Client, args ...string) *kvpb.BackupPage {
	t.Helper()
	node.Restore(args...)
	node.Start()
	return storeContents(ctx, t, cl)
}

// lockOften takes and releases locks, each with its own lease.
func lockOften(ctx context.Context, t *testing.T, cl *client.Client, workers, times int) {
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for range times {
				lease, err := cl.GrantLease(ctx, time.Hour)
				if err == nil {
					_, err = cl.Put(ctx, fmt.Sprint("/lock/", lease.ID), nil, client.WithLease(lease.ID))
				}
				if err == nil {
					_, err = cl.RevokeLease(ctx, lease.ID)
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// A backup gets past more journal entries than the newest state has, without a gap, and records
// only what has changed. The restored cluster has the same contents, and can be watched from its
// first revision.
func TestFollowRecordsJournal(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	ctx, cl, dir := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup")
	c.Until("a journal with leases", func(ctx context.Context) bool {
		var page kvpb.BackupPage
		return cl.Backup(ctx, nil, func(b []byte) error { return proto.Unmarshal(b, &page) }) == nil && page.LeasesJournaled
	})
	must.OK(t, must.Err(cl.GrantLease(ctx, time.Hour)))
	must.OK(t, must.Err(cl.ChangeUsers(ctx, client.AddRole("kept"), client.AddRole("deleted"))))
	p := startBackup(ctx, t, harness.Bin(), dir, c.URLs[0])
	backedUp(c, dir, putAll(ctx, t, cl, 1, "v"))
	p.interrupt(t)

	must.OK(t, must.Err(cl.ChangeUsers(ctx, client.DeleteRole("deleted"))))
	must.OK(t, must.Err(cl.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "u"}))))
	must.OK(t, must.Err(cl.GrantLease(ctx, 2*time.Hour))) // no event names it
	const locks = 2100
	lockOften(ctx, t, cl, 100, locks/100)
	p = startBackup(ctx, t, harness.Bin(), dir, c.URLs[0])
	last := putAll(ctx, t, cl, 1, "v")
	all := backedUp(c, dir, last)
	p.interrupt(t)
	if len(all) != 1 || all[0].Users != 1 {
		t.Fatalf("the backup is %+v, want one base and one user", all)
	}
	pages, err := backup.Open(dir, backup.Until{})
	must.OK(t, err)
	defer pages.Close()
	var leases, changes int
	for page, err := pages.Next(); err == nil; page, err = pages.Next() {
		leases, changes = leases+len(page.Leases), changes+len(page.Auth.GetChanges())
	}
	if leases != locks+2 || changes != 4 {
		t.Errorf("the backup has %d leases and %d changes of users, want each once", leases, changes)
	}

	want := storeContents(ctx, t, cl)
	if got := restoreAlone(ctx, t, c.Nodes[0], cl, dir); !proto.Equal(got, want) {
		t.Errorf("restored %.2000v, want %v", got, want)
	}
	restored := putAll(ctx, t, cl, 1, "restored") - 1
	watcher, err := cl.Watch(ctx, client.All(), client.From(restored))
	must.OK(t, err)
	r, err := watcher.Next(ctx)
	if err != nil || r.Revision != restored+1 || !slices.ContainsFunc(r.Events, func(e client.Event) bool { return string(e.KV.Value) == "restored" }) {
		t.Errorf("a watch from the restored revision %d gets %+v, %v", restored, r, err)
	}
}

// The third release's journal has no leases and no batches. Its backup is not continued, but restored.
func TestFollowedJournalOfRelease(t *testing.T) {
	t.Parallel()
	released := harness.OldRelease(t, 3)
	c := harness.StartFrom(t, released, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, dir, node := bounded(t), c.Client(), filepath.Join(t.TempDir(), "backup"), c.Nodes[0]
	c.Until("a journal", func(ctx context.Context) bool {
		return cl.Retain(ctx, "/", 3, 0) == nil
	})
	work := func(name string) int64 {
		lockOften(ctx, t, cl, 1, 2)
		must.OK(t, must.Err(cl.ChangeUsers(ctx, client.AddRole(name))))
		return putAll(ctx, t, cl, 2, name)
	}
	old := startBackup(ctx, t, released, dir, c.URLs[0])
	backedUp(c, dir, 1)
	backedUp(c, dir, work("released"))
	old.interrupt(t)
	before := storeContents(ctx, t, cl)

	restartFrom(t, node, harness.Bin())
	startBackup(ctx, t, harness.Bin(), dir, c.URLs[0]).fails(t, "use a new directory")
	got := restoreAlone(ctx, t, node, cl, dir)
	got.Leases, got.Subs = nil, nil
	if !proto.Equal(got, before) { // the release does not tell when leases end
		t.Errorf("restored %v, want %v", got, before)
	}
}
