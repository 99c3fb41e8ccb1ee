package mvcc

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func loadKV(key string, create, mod, version int64) *kvpb.KeyValue {
	return &kvpb.KeyValue{Key: []byte(key), CreateRevision: create, ModRevision: mod, Version: version}
}

func keysPage(kvs ...*kvpb.KeyValue) *kvpb.BackupPage {
	return &kvpb.BackupPage{Revision: 9, Count: 2, Kvs: kvs}
}

func eventsPage(revision int64, events ...*kvpb.Event) *kvpb.BackupPage {
	return &kvpb.BackupPage{Revision: revision, Events: events}
}

// What no cluster can have come to is refused, and what is missing is noticed.
func TestLoadRefuses(t *testing.T) {
	a, b := loadKV("a", 2, 3, 2), loadKV("b", 9, 9, 1)
	put := func(kv *kvpb.KeyValue) *kvpb.Event { return &kvpb.Event{Kv: kv, Last: true} }
	leased := loadKV("a", 2, 2, 1)
	leased.Lease, leased.TtlMillis = 1, 1000
	user := &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "u", Password: "open"}}}
	for name, c := range map[string]struct {
		pages []*kvpb.BackupPage
		want  string
	}{
		"nothing":              {nil, "empty"},
		"no revision":          {[]*kvpb.BackupPage{{}}, "begin at 1"},
		"a gap in the future":  {[]*kvpb.BackupPage{{Revision: 9, Gaps: []*kvpb.RevisionGap{{After: 2, Before: 10}}}}, "invalid gap"},
		"gaps that overlap":    {[]*kvpb.BackupPage{{Revision: 9, Gaps: []*kvpb.RevisionGap{{After: 2, Before: 6}, {After: 4, Before: 8}}}}, "invalid gap"},
		"a key too few":        {[]*kvpb.BackupPage{keysPage(a)}, "1 keys, expected 2"},
		"keys out of order":    {[]*kvpb.BackupPage{keysPage(b), keysPage(a)}, "order"},
		"a key twice":          {[]*kvpb.BackupPage{keysPage(a, a)}, "order"},
		"a key of the future":  {[]*kvpb.BackupPage{keysPage(loadKV("a", 2, 10, 1))}, "invalid at revision"},
		"no version":           {[]*kvpb.BackupPage{keysPage(loadKV("a", 2, 2, 0))}, "invalid at revision"},
		"a key that is long":   {[]*kvpb.BackupPage{keysPage(loadKV(strings.Repeat("k", 5000), 2, 2, 1))}, "more than"},
		"a lease and a time":   {[]*kvpb.BackupPage{keysPage(leased)}, "and a lease are mutually exclusive"},
		"a lease without time": {[]*kvpb.BackupPage{{Revision: 9, Leases: []*kvpb.BackupLease{{Id: 1}}}}, "lease 0000000000000001"},
		"another revision":     {[]*kvpb.BackupPage{keysPage(a, b), {Revision: 10}}, "between"},
		"a revision skipped":   {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(11, put(loadKV("c", 11, 11, 1)))}, "revision 11, expected revision 10"},
		"half a revision":      {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(10, &kvpb.Event{Kv: loadKV("c", 10, 10, 1)})}, "part of revision 10"},
		"a key changed twice": {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(10,
			&kvpb.Event{Kv: loadKV("a", 2, 10, 3)}, put(loadKV("a", 2, 10, 4)))}, "twice"},
		"a version that does not fit": {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(10, put(loadKV("a", 2, 10, 4)))}, "does not match"},
		"a deletion of nothing":       {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(10, &kvpb.Event{Type: kvpb.Event_DELETE, Kv: loadKV("c", 0, 10, 0), Last: true})}, "does not match"},
		"keys after events":           {[]*kvpb.BackupPage{keysPage(a, b), eventsPage(10, put(loadKV("a", 2, 10, 3))), keysPage(loadKV("c", 2, 2, 1))}, "order"},
		"an open password":            {[]*kvpb.BackupPage{{Revision: 9, Auth: &kvpb.BackupAuth{Changes: []*kvpb.AuthChange{user}}}}, "not hashed"},
	} {
		for _, err := range []error{restorePages(c.pages), verifyPages(c.pages)} {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want ... %s ...", name, err, c.want)
			}
		}
	}
}

// Users come back with their rights and passwords, and have to log in again. A large value
// goes as a whole.
func TestLoadUsersAndLargeValue(t *testing.T) {
	changes := []*kvpb.AuthChange{
		{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "root", PasswordHash: []byte("hash")}}},
		{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: "root", Role: "root"}}},
		{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{TokenKey: []byte("old")}}},
	}
	large := loadKV("a", 2, 2, 1)
	large.Value = bytes.Repeat([]byte("v"), stored.ChunkBytes+1)
	page := keysPage(large, loadKV("b", 9, 9, 1))
	page.Auth = &kvpb.BackupAuth{Revision: 40, Changes: changes}
	before, _, err := auth.Change(auth.NewState(), &kvpb.AuthChangeRequest{Changes: changes})
	if err != nil {
		t.Fatal(err)
	}
	old := auth.NewView(before).Token(before.Users["root"], 1<<40)

	st := memstore.New(nil).State()
	l, err := NewLoader(st, nil)
	if err == nil {
		err = l.Add(page)
	}
	if err == nil {
		err = l.Finish(Begin{Index: 100, Revision: 9, Members: []*command.Member{{Id: 1}}, AuthRaise: 1000, TokenKey: []byte("old")})
	}
	if err != nil {
		t.Fatal(err)
	}
	m, err := Open(st, 100)
	if err != nil {
		t.Fatal(err)
	}
	p := m.Published()
	root := p.Auth.Users["root"]
	if p.Judge == nil || string(root.Password) != "hash" || p.Auth.Settings.Revision != 1040 {
		t.Fatalf("%+v, settings %v", root, p.Auth.Settings)
	}
	if _, err := p.Judge.Holder(old, 1); err == nil {
		t.Error("a token of the lost cluster counts")
	}
	if _, err := p.Judge.Holder(p.Judge.Token(root, 2), 1); err != nil {
		t.Error(err)
	}
	got, err := p.Range(&kvpb.RangeRequest{Key: []byte("a")})
	if err != nil || !bytes.Equal(got.Kvs[0].Value, large.Value) {
		t.Errorf("the large value has %d bytes, %v", len(got.GetKvs()[0].GetValue()), err)
	}
	remove := &command.Command{Principal: auth.ID(root), Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte("a")}}}
	if _, err := m.Apply([]Entry{{Index: 101, Commands: []*command.Command{remove}}}); err != nil {
		t.Fatal(err)
	}
	view, err := st.Read(m.Published().TS)
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	if it := view.Scan([]byte{stored.PrefixChunk}, []byte{stored.PrefixChunk + 1}, false); it.Next() {
		t.Error("a part of the large value was left")
	}
}
