package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// recorded returns a base, and the pages that a continuous backup adds to it up to now.
func (b *bucketMachine) recorded(base *kvpb.BackupPage) []*kvpb.BackupPage {
	p, pages := b.m.Published(), []*kvpb.BackupPage{proto.CloneOf(base)}
	feed, err := p.Events(EventQuery{After: api.End(base.Revision)})
	if err != nil || feed.More {
		b.t.Fatal(feed, err)
	}
	add := func(page *kvpb.BackupPage) {
		for ; len(feed.Events) > 0 && feed.Events[0].Kv.ModRevision <= page.Revision; feed.Events = feed.Events[1:] {
			page.Events = append(page.Events, feed.Events[0])
		}
		pages = append(pages, page)
	}
	for number := base.NextEntry; number < p.NextEntry(); {
		batch, err := gatherBackup(&kvpb.BackupRequest{Entry: number, Batch: true}, func(bool) *Published { return p }, 200)
		if err != nil || len(batch.Entries) == 0 {
			b.t.Fatal(batch, err)
		}
		for _, e := range batch.Entries {
			page := &kvpb.BackupPage{Revision: e.Revision, Entry: e, Auth: e.Auth}
			e.Auth = nil
			add(page)
		}
		number = batch.NextEntry
	}
	add(&kvpb.BackupPage{Revision: p.Revision})
	return pages
}

// contents is all that a backup has of a store.
func contents(t *testing.T, m *Machine) *kvpb.BackupPage {
	all, err := gatherBackup(&kvpb.BackupRequest{}, func(bool) *Published { return m.Published() }, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all.Rules {
		if len(r.Owner.GetDeletingFrom()) > 0 {
			r.Owner.DeletingFrom = r.Prefix // a restored deletion may visit the remaining keys again
		}
		if len(r.Owner.GetPurgingFrom()) > 0 {
			r.Owner.PurgingFrom = r.Prefix // and so may a purge
		}
		if purge := r.Owner.GetPurge(); purge != nil {
			purge.From = nil
		}
	}
	return &kvpb.BackupPage{Kvs: all.Kvs, Subs: all.Subs, Leases: all.Leases, Auth: &kvpb.BackupAuth{Changes: all.Auth.Changes}, Rules: all.Rules, Versions: all.Versions}
}

// checkRestore requires a restore of the continuous backup to have what the machine has.
func (b *bucketMachine) checkRestore(base *kvpb.BackupPage, after string) {
	b.t.Helper()
	f, err := restored(b.t, b.limits, b.recorded(base))
	if err != nil {
		b.t.Fatalf("after %s: %v", after, err)
	}
	if got, want := contents(b.t, f.Machine), contents(b.t, b.m); !proto.Equal(got, want) {
		b.t.Fatalf("after %s:\n got %v\nwant %v", after, got, want)
	}
}

func smallSteps() limits {
	l := defaultLimits
	l.purgeKeys, l.retention.StepRows = 3, 4
	return l
}

// A restore has what the cluster had after each command, also between the steps of a purge.
func TestRestoreEqualsOriginal(t *testing.T) {
	commands := []string{
		`bucket_set {name: "a" settings {history: 3 allow_ttl: true marker_millis: 9000}}`,
		`bucket_write {key: "/a/K"}`, `bucket_write {key: "/a/K" value: "v"}`, `put {key: "/a/K"}`,
		`txn {success {put {key: "/a/K"}} success {put {key: "/a/0K"}}}`,
		`bucket_write {key: "/a/K" operation: DELETE}`, `bucket_write {key: "/a/K" operation: PURGE ttl_millis: N000}`,
		`delete_range {key: "/a/K"}`, `sweep {}`,
		`lease_grant {id: N ttl_millis: K000}`, `put {key: "/a/K" lease: N}`, `lease_revoke {id: N}`,
		`auth {changes {add_role {name: "K"}}}`, `auth {changes {delete_role {name: "K"}}}`,
	}
	commands = append(slices.Repeat(commands, 3), `retain {prefix: "/" versions: N}`, `purge {key: "/a/N" range_end: "/b"}`,
		`bucket_purge {bucket: "a" from: "/a/N"}`, `bucket_purge {bucket: "a" before: R}`, `bucket_purge {bucket: "a" keep: 1}`, `bucket_delete {bucket: "a"}`)
	for seed := range uint64(8) {
		r, b := rand.New(rand.NewPCG(seed, 1)), newBucketMachine(t, smallSteps())
		base := b.backup()
		for n := range 200 {
			text := commands[r.IntN(len(commands))]
			text = strings.NewReplacer("K", fmt.Sprint(1+r.IntN(9)), " N", fmt.Sprint(" ", 1+r.IntN(3)), "/N", fmt.Sprint("/", r.IntN(4)),
				" R", fmt.Sprint(" ", b.m.Published().Revision)).Replace(text)
			b.now += 5e8
			b.apply(bucketCommand(t, text))
			if n == 100 {
				b.sweep()
				base = b.backup()
			}
			if n%20 == 0 || strings.Contains(text, "purge") || strings.Contains(text, "bucket_delete") {
				b.checkRestore(base, fmt.Sprintf("seed %d, command %d, %s", seed, n, text))
			}
		}
	}
}

// The first step of a purge removes entries beyond the live keys that it visits, and the others
// find nothing. Cluster version 3 records too small a range for it.
func TestRestoreKeepsPurge(t *testing.T) {
	for _, version := range []uint32{3, 4} {
		b := newBucketMachineAt(t, smallSteps(), version)
		b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 5}}`))
		base := b.backup()
		for _, key := range []string{"1", "2", "3", "4", "5", "z/secret", "z/secret"} {
			b.must(bucketCommand(t, fmt.Sprintf(`put {key: "/a/%s" value: "v"}`, key)))
		}
		b.must(bucketCommand(t, `delete_range {key: "/a/z/secret"}`))
		if sum, _ := b.purgeAll(&kvpb.BucketPurgeRequest{Bucket: "a", Filter: []byte("/a/*/secret")}, false); sum.Purged != 3 {
			t.Fatal(sum)
		}
		b.checkRestore(base, fmt.Sprint("a purge in cluster version ", version))
	}
}

// A watch from the restored revision gets its events, or is refused if the backup lacks them.
func TestEventsOfRestoredRevision(t *testing.T) {
	const txn = `txn {success {put {key: "z"}} success {delete_range {key: "old"}} success {put {key: "a"}}}`
	for _, c := range []struct {
		name           string
		before, follow []string
		bump           int64
		oldBackup      bool
		want           string
	}{
		{name: "bumped", before: []string{`retain {prefix: "\x00" versions: 3}`, `put {key: "old"}`, txn}, bump: 1000, oldBackup: true, want: "PUT next"},
		{name: "bumped by one", before: []string{`put {key: "old"}`}, follow: []string{txn}, bump: 1, want: "PUT next"},
		{name: "empty", bump: 1, want: "PUT next"},
		{name: "kept", before: []string{`put {key: "old"}`, txn}, want: "PUT z, DELETE old, PUT a, PUT next"},
		{name: "kept, followed", before: []string{`put {key: "old"}`}, follow: []string{txn}, oldBackup: true, want: "PUT z, DELETE old, PUT a, PUT next"},
		{name: "kept, unknown", before: []string{`put {key: "old"}`, txn}, oldBackup: true, want: "compacted"},
		{name: "kept, unknown first revision", before: []string{`put {key: "old"}`}, oldBackup: true, want: "compacted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBucketMachine(t, defaultLimits)
			for _, text := range c.before {
				b.must(bucketCommand(t, text))
			}
			base := b.backup()
			if c.oldBackup {
				base.LastChange = nil
			}
			for _, text := range c.follow {
				b.must(bucketCommand(t, text))
			}
			want := contents(t, b.m)
			b.m = load(t, defaultLimits, b.recorded(base), c.bump)
			if got := contents(t, b.m); !proto.Equal(got, want) {
				t.Errorf("restored %v, want %v", got, want)
			}
			revision := b.m.Published().Revision
			b.must(bucketCommand(t, `put {key: "next"}`))
			var got []string
			if page, err := b.m.Published().Events(EventQuery{After: api.End(revision - 1)}); err != nil {
				got = append(got, string(api.KindOf(err)))
			} else {
				for _, e := range page.Events {
					got = append(got, fmt.Sprintf("%v %s", e.Type, e.Kv.Key))
				}
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %s", got, c.want)
			}
			if _, err := b.m.Published().Events(EventQuery{After: api.End(max(revision-2, 0))}); api.KindOf(err) != api.KindCompacted {
				t.Errorf("from the revision before: %v", err)
			}
		})
	}
}
