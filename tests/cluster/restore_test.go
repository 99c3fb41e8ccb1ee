package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A cluster is restored from a backup: one node starts from it once the other founders have
// no data, and a later member with the lost cluster's data is sent away. Clients that are still there
// see that there was a break, and no time that goes back.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1, Joiners: 1})
	ctx, cl := bounded(t), c.Client()
	c.Nodes[3].Start()
	awaitVoters(t, c, cl, 4)
	lease, err := cl.GrantLease(ctx, time.Hour)
	must.OK(t, err)
	put := func(key string, opts ...client.WriteOption) *client.PutResult {
		t.Helper()
		r, err := cl.Put(ctx, key, []byte(key), opts...)
		must.OK(t, err)
		return r
	}
	put("/kept/a")
	kept := put("/kept/a")
	last := put("/kept/leased", client.WithLease(lease.ID))
	file := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", file, "--server", c.URLs[0])
	watcher, err := cl.Watch(ctx, client.All(), client.From(last.Revision+1))
	must.OK(t, err)
	lost := put("/lost")
	if r, err := watcher.Next(ctx); err != nil || r.Revision != lost.Revision {
		t.Fatalf("%+v, %v", r, err)
	}

	harness.KillAll(c.Nodes)
	c.Nodes[0].LoseDisk()
	c.Nodes[1].LoseDisk()
	c.Nodes[0].Restore(file)
	harness.StartAll(c.Nodes[:3])
	c.Nodes[0].AwaitLog("is waiting for node-3 (has data).")
	harness.Wipe(c.Nodes[2]) // node-2 has met the lost cluster, and needs no restart
	c.Nodes[2].Start()
	awaitVoters(t, c, cl, 3)
	old := c.Nodes[3]
	old.Start()
	if code := old.Wait(); code == 0 || !strings.Contains(old.Log(), "predates a restore") {
		t.Errorf("%s, with the lost cluster's data, ended with code %d", old.Name, code)
	}
	old.LoseDisk()
	old.Start()
	awaitVoters(t, c, cl, 4)

	if _, err := watcher.Next(ctx); api.KindOf(err) != api.KindCompacted {
		t.Errorf("a watch of the lost cluster ends with %v", err)
	}
	got, err := cl.Get(ctx, "/kept/a")
	if err != nil || got.ModRevision != kept.Revision || got.Version != 2 {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := cl.Get(ctx, "/lost"); api.KindOf(err) != api.KindNotFound {
		t.Errorf("what was put after the backup: %v", err)
	}
	if l, err := cl.LeaseInfo(ctx, lease.ID, true); err != nil || len(l.Keys) != 1 {
		t.Errorf("%+v, %v", l, err)
	}
	if r := put("/new"); r.Revision <= lost.Revision {
		t.Errorf("revision %d follows %d", r.Revision, lost.Revision)
	}
	sameDigests(t, c)
}

// A backup that follows a cluster has each of its moments.
func TestRestoreEarlierMoment(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, cl := bounded(t), c.Client()
	dir := filepath.Join(t.TempDir(), "backup")
	follow := startBackup(ctx, t, harness.Bin(), dir, c.URLs[0])
	c.Until("the backup to begin", func(context.Context) bool {
		found, _ := filepath.Glob(filepath.Join(dir, "*.base"))
		return len(found) > 0
	})
	lease, err := cl.GrantLease(ctx, time.Hour)
	must.OK(t, err)
	good, err := cl.Put(ctx, "/a", []byte("good"), client.WithLease(lease.ID))
	must.OK(t, err)
	if _, err := cl.DeleteRange(ctx, client.All()); err != nil { // somebody's mistake
		t.Fatal(err)
	}
	c.Until("the backup to have it", func(context.Context) bool {
		pages, err := backup.Open(dir, backup.Until{Revision: good.Revision})
		for err == nil {
			_, err = pages.Next()
		}
		return errors.Is(err, io.EOF)
	})
	follow.interrupt(t)

	c.Nodes[0].Restore(dir, "--until", fmt.Sprint(good.Revision))
	c.Nodes[0].Start()
	if got, err := cl.Get(ctx, "/a"); err != nil || string(got.Value) != "good" || got.ModRevision != good.Revision || got.Lease != lease.ID {
		t.Errorf("%+v, %v", got, err)
	}
	if l, err := cl.LeaseInfo(ctx, lease.ID, false); err != nil || l.TTL != time.Hour {
		t.Errorf("%+v, %v", l, err)
	}
}
