package etcddb

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// story is a random backup, and the store that it leads to.
type story struct {
	pages    []*kvpb.BackupPage
	revision int64
	keys     map[string]*kvpb.KeyValue
	leases   []*kvpb.BackupLease
	auth     *kvpb.BackupAuth
}

func newStory(seed uint64) *story {
	rnd := rand.New(rand.NewPCG(seed, 0))
	s := &story{revision: 1 + rnd.Int64N(50), keys: map[string]*kvpb.KeyValue{}, auth: someUsers(uint64(1 + rnd.IntN(9)))}
	for i := range rnd.IntN(4) {
		s.leases = append(s.leases, &kvpb.BackupLease{Id: int64(i)*rnd.Int64N(1e18) + 1, TtlMillis: 1000 + 1000*rnd.Int64N(1e6)})
	}
	slices.SortFunc(s.leases, func(a, b *kvpb.BackupLease) int { return int(a.Id>>1 - b.Id>>1) })
	lease := func() int64 {
		if len(s.leases) == 0 || rnd.IntN(2) == 0 {
			return 0
		}
		return s.leases[rnd.IntN(len(s.leases))].Id
	}
	begun, rest := &kvpb.BackupAuth{Revision: s.auth.Revision, Changes: s.auth.Changes[:3]}, &kvpb.BackupAuth{Changes: s.auth.Changes[3:], Continues: true}
	base := &kvpb.BackupPage{Revision: s.revision, Term: 3, Auth: begun, Leases: s.leases}
	s.pages = append(s.pages, base, &kvpb.BackupPage{Revision: s.revision, Auth: rest})
	for i := range rnd.IntN(20) {
		mod := 1 + rnd.Int64N(s.revision)
		kv := &kvpb.KeyValue{Key: fmt.Appendf(nil, "k%02d", i), Value: []byte(strings.Repeat("v", rnd.IntN(50))), CreateRevision: 1 + rnd.Int64N(mod), ModRevision: mod, Version: 1 + rnd.Int64N(9), Lease: lease()}
		s.keys[string(kv.Key)] = kv
		s.pages = append(s.pages, &kvpb.BackupPage{Revision: base.Revision, Kvs: []*kvpb.KeyValue{kv}})
	}
	for range rnd.IntN(20) {
		s.revision++
		p := &kvpb.BackupPage{Revision: s.revision}
		for i := range 1 + rnd.IntN(3) {
			key := fmt.Sprintf("k%d%d", i, rnd.IntN(9))
			old := s.keys[key]
			if old != nil && rnd.IntN(3) == 0 {
				p.Events = append(p.Events, &kvpb.Event{Type: kvpb.Event_DELETE, Sub: int64(i), Kv: &kvpb.KeyValue{Key: []byte(key), ModRevision: s.revision}})
				delete(s.keys, key)
				continue
			}
			kv := &kvpb.KeyValue{Key: []byte(key), Value: fmt.Append(nil, rnd.Int()), CreateRevision: s.revision, ModRevision: s.revision, Version: 1, Lease: lease()}
			if old != nil {
				kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
			}
			p.Events = append(p.Events, &kvpb.Event{Sub: int64(i), Kv: kv})
			s.keys[key] = kv
		}
		if rnd.IntN(9) == 0 {
			s.auth = someUsers(s.auth.Revision + 1)
			p.Auth = s.auth
		}
		s.pages = append(s.pages, p)
	}
	return s
}

func someUsers(revision uint64) *kvpb.BackupAuth {
	return &kvpb.BackupAuth{Revision: revision, Changes: []*kvpb.AuthChange{
		{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: "reader"}}},
		{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: "reader", Permission: &kvpb.Permission{Access: kvpb.Permission_WRITE, Key: []byte("a"), RangeEnd: []byte("b")}}}},
		{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "alice"}}},
		{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: "alice", Role: "reader"}}},
		{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "root", PasswordHash: []byte("$2a$04$x")}}},
		{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: "root", Role: "root"}}},
		{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}},
	}}
}

// write makes a snapshot of pages.
func write(path string, pages ...*kvpb.BackupPage) (revision int64, err error) {
	f, err := Create(path)
	if err != nil {
		return 0, err
	}
	defer f.Abandon()
	for _, p := range pages {
		if err := f.Add(p); err != nil {
			return 0, err
		}
	}
	return f.Finish()
}

// read is a database as one page.
func read(t *testing.T, path string) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	err := Read(path, t.TempDir(), func(p *kvpb.BackupPage) error {
		proto.Merge(all, p)
		return nil
	}, nil)
	return all, err
}

// A database has what the backup had from which it was written, after its events.
func TestThereAndBack(t *testing.T) {
	for seed := range uint64(100) {
		s := newStory(seed)
		path := filepath.Join(t.TempDir(), "x.db")
		if revision, err := write(path, s.pages...); err != nil || revision != s.revision {
			t.Fatalf("seed %d: revision %d, %v; want %d", seed, revision, err, s.revision)
		}
		got, err := read(t, path)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		want := &kvpb.BackupPage{Revision: s.revision, Term: 1, Count: int64(len(s.keys)), Leases: s.leases, Auth: s.auth, TimeMillis: got.TimeMillis}
		for _, k := range slices.Sorted(maps.Keys(s.keys)) {
			want.Kvs = append(want.Kvs, s.keys[k])
		}
		got.Subs, got.LastChange = nil, nil
		if !proto.Equal(got, want) { // see TestLastRevision
			t.Fatalf("seed %d:\ngot  %v\nwant %v", seed, got, want)
		}
	}
}

// A key with its own time to live gets a lease, which nobody has.
func TestOwnTimeToLive(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.db")
	_, err := write(path, &kvpb.BackupPage{
		Revision: 2, Leases: []*kvpb.BackupLease{{Id: ownLeases + 1, TtlMillis: 9000}},
		Kvs: []*kvpb.KeyValue{{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1, TtlMillis: 1500}},
	})
	must.OK(t, err)
	got, err := read(t, path)
	if err != nil || len(got.Leases) != 2 || got.Kvs[0].Lease != ownLeases+2 || got.Leases[1].Id != ownLeases+2 || got.Leases[1].TtlMillis != 2000 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestBadFiles(t *testing.T) {
	dir := t.TempDir()
	good := filepath.Join(dir, "good")
	must.OK(t, must.Err(write(good, newStory(3).pages...)))
	whole := must.ReadFile(t, good)
	check := func(what string, content []byte, want error) {
		t.Helper()
		path := filepath.Join(dir, "bad")
		must.WriteFile(t, path, content)
		if _, err := read(t, path); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	for i := 0; i < len(whole); i += 1 + i/64 {
		bad := slices.Clone(whole)
		bad[i] ^= 1 << (i % 8)
		check(fmt.Sprintf("byte %d flipped", i), bad, map[bool]error{false: ErrDamaged, true: ErrForeign}[i >= 16 && i < 20])
	}
	raw := whole[:len(whole)-32]
	check("a member's database", raw, nil)
	check("cut in the middle of a page", whole[:len(whole)-5000], ErrDamaged)
	check("cut between pages", raw[:len(raw)-8192], ErrDamaged)
	check("text", []byte("This is not a database."), ErrForeign)
	check("zeros", make([]byte, 1<<16), ErrForeign)
	if _, err := read(t, dir); !errors.Is(err, ErrForeign) {
		t.Errorf("a folder: %v", err)
	}
	must.WriteFile(t, filepath.Join(dir, "empty"), "")
	if _, err := read(t, filepath.Join(dir, "empty")); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("an empty file: %v", err)
	}
	if _, err := write(good, newStory(4).pages...); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("written over another file: %v", err)
	}
}

// edit makes a database as a member has it, and changes it.
func edit(t testing.TB, fn func(tx *bbolt.Tx) error) (path string, db *bbolt.DB) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "db")
	must.OK(t, must.Err(write(path, &kvpb.BackupPage{Revision: 5})))
	must.OK(t, os.Truncate(path, must.In(t).Get(os.Stat(path)).Size()-32))
	db = must.In(t).Get(bbolt.Open(path, 0o600, nil))
	must.OK(t, db.Update(fn))
	return path, db
}

func TestRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(tx *bbolt.Tx) error
		open   bool
		want   string
	}{
		"in use":          {func(tx *bbolt.Tx) error { return nil }, true, ErrInUse.Error()},
		"newer":           {func(tx *bbolt.Tx) error { return tx.Bucket(bucketMeta).Put(metaVersion, []byte("3.8.0")) }, false, ErrNewer.Error()},
		"newest":          {func(tx *bbolt.Tx) error { return tx.Bucket(bucketMeta).Put(metaVersion, []byte("3.7.0")) }, false, ""},
		"before versions": {func(tx *bbolt.Tx) error { return tx.Bucket(bucketMeta).Delete(metaVersion) }, false, ""},
		"not etcd's":      {func(tx *bbolt.Tx) error { return tx.DeleteBucket(bucketKey) }, false, ErrForeign.Error()},
		"a strange key":   {func(tx *bbolt.Tx) error { return tx.Bucket(bucketKey).Put([]byte("x"), []byte{}) }, false, ErrDamaged.Error()},
		"a long key":      {func(tx *bbolt.Tx) error { return putKey(tx, strings.Repeat("k", api.MaxKeyBytes+1), "") }, false, "4097 bytes"},
		"a long value":    {func(tx *bbolt.Tx) error { return putKey(tx, "k", strings.Repeat("v", api.RequestBytesCeiling)) }, false, "limit is"},
	} {
		path, db := edit(t, c.change)
		if !c.open {
			must.OK(t, db.Close())
		}
		if _, err := read(t, path); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
		_ = db.Close()
	}
}

func putKey(tx *bbolt.Tx, key, value string) error {
	w := writer{tx: tx, bytes: -len(value)} // it must not commit
	return w.put(6, 0, parseChange(appendChange(nil, &kvpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: 6, ModRevision: 6, Version: 1}, false)))
}
