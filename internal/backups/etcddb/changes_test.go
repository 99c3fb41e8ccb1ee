package etcddb

import (
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func parsePage(t *testing.T, text string) *kvpb.BackupPage {
	p := &kvpb.BackupPage{}
	must.OK(t, prototext.Unmarshal([]byte(text), p))
	return p
}

// exported writes pages to a database, and reads it.
func exported(t *testing.T, pages ...*kvpb.BackupPage) *kvpb.BackupPage {
	path := filepath.Join(t.TempDir(), "x.db")
	must.OK(t, must.Err(write(path, pages...)))
	got, err := read(t, path)
	must.OK(t, err)
	return got
}

// The events of the newest revision survive an export and an import, for watches that start there.
func TestLastRevision(t *testing.T) {
	want := parsePage(t, `revision: 5 subs: [2, 0]
		kvs {key: "a" create_revision: 5 mod_revision: 5 version: 1} kvs {key: "z" create_revision: 5 mod_revision: 5 version: 1}
		last_change {events: 3 deletes {type: DELETE sub: 1 kv {key: "old" mod_revision: 5}}}`)
	if got := exported(t, want); !slices.Equal(got.Subs, want.Subs) || !proto.Equal(got.LastChange, want.LastChange) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := exported(t, parsePage(t, `revision: 5`)); got.LastChange != nil {
		t.Errorf("a revision whose events are unknown has %v", got.LastChange)
	}
}

func TestExportOfJournal(t *testing.T) {
	got := exported(t, &kvpb.BackupPage{Revision: 5, Auth: someUsers(8), Leases: []*kvpb.BackupLease{{Id: 1, TtlMillis: 1000}}},
		parsePage(t, `revision: 5 entries {lease {id: 1}} entries {lease {id: 2 ttl_millis: 2000}} auth {revision: 20 continues: true
			changes {set_limits {user: "alice" limits {rate: 1}}}
			changes {disable {}} changes {add_role {name: "gone"}} changes {grant_role {user: "alice" role: "gone"}} changes {delete_role {name: "gone"}}
			changes {grant {role: "reader" permission {key: "a" range_end: "b"}}} changes {grant {role: "reader" permission {key: "c"}}}
			changes {revoke {role: "reader" permission {key: "c"}}} changes {set_login {name: "alice" password_hash: "new"}}
			changes {grant_role {user: "alice" role: "root"}} changes {revoke_role {user: "alice" role: "root"}} changes {delete_user {name: "root"}}}`))
	want := parsePage(t, `leases {id: 2 ttl_millis: 2000} auth {revision: 20
		changes {add_role {name: "reader"}} changes {grant {role: "reader" permission {key: "a" range_end: "b"}}}
		changes {add_user {name: "alice" password_hash: "new"}} changes {grant_role {user: "alice" role: "reader"}}}`)
	if !proto.Equal(&kvpb.BackupPage{Leases: got.Leases, Auth: got.Auth}, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A new kind of change must not make exports fail.
func TestExportKnowsEveryChangeOfUsers(t *testing.T) {
	fields := new(kvpb.AuthChange).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		var u users
		must.OK(t, u.add(parsePage(t, `auth {changes {add_user {}} changes {add_role {}} changes {`+string(fields.Get(i).Name())+` {}}}`).Auth))
	}
}

func TestExportFinishesRemovals(t *testing.T) {
	const keys = `revision: 9
		kvs {key: "/b/k/adopted" create_revision: 2 mod_revision: 2 version: 1}
		kvs {key: "/b/k/new" create_revision: 7 mod_revision: 7 version: 1 bucket_owned: true}
		kvs {key: "/b/k/old" create_revision: 3 mod_revision: 3 version: 1 bucket_owned: true}
		kvs {key: "/b/other" create_revision: 4 mod_revision: 4 version: 1 bucket_owned: true}`
	for removal, want := range map[string]string{
		``:                     "/b/k/adopted /b/k/new /b/k/old /b/other ",
		`deleting_from: "/b/"`: "/b/k/adopted ",
		`purging_from: "/b/"`:  "/b/k/adopted /b/k/new ",
		`purge {bucket: "b" filter: "/b/k/*" before: 7}`: "/b/k/adopted /b/k/new /b/other ",
	} {
		rules := `revision: 9 rules {prefix: "/b/" bucket: true since {revision: 6} owner {name: "b" ` + removal + `}}`
		got := ""
		for _, kv := range exported(t, parsePage(t, keys), parsePage(t, rules)).Kvs {
			got += string(kv.Key) + " "
		}
		if got != want {
			t.Errorf("with %s, the export has %s", removal, got)
		}
	}
}

func TestExportFinishesRemovalsOfTheJournal(t *testing.T) {
	const (
		base = `revision: 5
			kvs {key: "/b/k/adopted" create_revision: 2 mod_revision: 2 version: 1}
			kvs {key: "/b/k/old" create_revision: 3 mod_revision: 3 version: 1 bucket_owned: true}
			kvs {key: "/b/other" create_revision: 4 mod_revision: 4 version: 1 bucket_owned: true}`
		laterPut   = `revision: 7 events {kv {key: "/b/k/new" create_revision: 7 mod_revision: 7 version: 1 bucket_owned: true}}`
		deletion   = `bucket_delete {bucket: "b" from: "/b/(deletion in progress)"}`
		storedStep = `bucket_purge {bucket: "b" filter: "/b/k/*" before: 6 to: "/b/k/a" bulk: true background: true}`
	)
	everything := []string{"/b/k/adopted", "/b/k/new", "/b/k/old", "/b/other"}
	for name, c := range map[string]struct {
		journal   []string // at revision 6
		keys      []string
		compacted int64
	}{
		"deletion":       {[]string{deletion}, []string{"/b/k/adopted", "/b/k/new"}, 7},
		"purge of all":   {[]string{`bucket_purge {bucket: "b" bulk: true background: true}`}, []string{"/b/k/adopted", "/b/k/new"}, 7},
		"filtered purge": {[]string{storedStep, `bucket_purge {bucket: "b" to: "/b/k/b"}`}, []string{"/b/k/adopted", "/b/k/new", "/b/other"}, 7},
		// In these cases, only events delete keys.
		"finished deletion":  {[]string{deletion, `bucket_delete {bucket: "b"}`}, everything, 5},
		"finished purge":     {[]string{storedStep, `bucket_purge {bucket: "b" background: true}`}, everything, 5},
		"without background": {[]string{`bucket_purge {bucket: "b" bulk: true}`}, everything, 5},
	} {
		t.Run(name, func(t *testing.T) {
			pages := []*kvpb.BackupPage{parsePage(t, base)}
			for _, text := range c.journal {
				var step command.Command
				must.OK(t, prototext.Unmarshal([]byte(text), &step))
				pages = append(pages, &kvpb.BackupPage{Revision: 6, Entry: &kvpb.JournalEntry{Revision: 6, Command: must.In(t).Get(proto.Marshal(&step))}})
			}
			path := filepath.Join(t.TempDir(), "x.db")
			must.In(t).Get(write(path, append(pages, parsePage(t, laterPut))...))
			var keys []string
			for _, kv := range must.In(t).Get(read(t, path)).Kvs {
				keys = append(keys, string(kv.Key))
			}
			must.DeepEqual(t, keys, c.keys)
			must.OK(t, view(path, func(tx *bbolt.Tx) error {
				must.DeepEqual(t, tx.Bucket(bucketMeta).Get(metaCompactEnded), revisionKey(c.compacted, 0))
				return nil
			}))
		})
	}
}
