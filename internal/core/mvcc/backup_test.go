package mvcc

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// gatherBackup asks for all pages, each from a state that next chooses.
func gatherBackup(ask *kvpb.BackupRequest, next func(first bool) *Published, maxBytes int) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	for first := true; ; first = false {
		q, err := NewBackupQuery(ask)
		if err != nil {
			return nil, err
		}
		encoded, err := next(first).Backup(q, 1234, 7, maxBytes)
		if err != nil {
			return nil, err
		}
		all.Next = nil
		if !first {
			page := &kvpb.BackupPage{}
			if err := proto.Unmarshal(encoded, page); err != nil || page.Revision != all.Revision || page.Count != all.Count || page.TimeMillis != all.TimeMillis {
				return nil, fmt.Errorf("a page of %v after one of %v, %w", page, all, err)
			}
			page.Revision = 0
		}
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(encoded, all); err != nil {
			return nil, err
		}
		ask = (&kvpb.BackupRequest{Revision: all.Revision, Next: all.Next, WithoutKeys: ask.WithoutKeys})
		if len(ask.Next) == 0 {
			return all, nil
		}
	}
}

// Large values, and users in several pages, which make the same ones again.
func TestBackupOfUsers(t *testing.T) {
	f := withUsers(t)
	want := make([]byte, 2*stored.ChunkBytes+5)
	f.apply(putCommand("large", want), enableUsers)
	all, err := gatherBackup(&kvpb.BackupRequest{}, func(bool) *Published { return f.Published() }, 20)
	if err != nil || len(all.Kvs) != 1 || len(all.Kvs[0].Value) != len(want) {
		t.Fatalf("%d keys, %v", len(all.Kvs), err)
	}
	again, _, err := auth.Change(auth.NewState(), &kvpb.AuthChangeRequest{Changes: all.Auth.Changes})
	if err != nil || len(again.Users) != 2 || len(again.Roles["a"].GetPermissions()) != 1 || !again.Settings.Enabled {
		t.Fatalf("%v, %v", again, err)
	}
	for name, u := range f.Published().Auth.Users {
		if got := again.Users[name]; string(got.Password) != string(u.Password) || fmt.Sprint(got.Roles) != fmt.Sprint(u.Roles) {
			t.Errorf("%v, want %v", got, u)
		}
	}
}

// What is compacted between two pages stays as long as the view of the first one is held.
func TestBackupWhileCompacted(t *testing.T) {
	for _, hold := range []bool{true, false} {
		f := newFixture(t)
		f.apply(putCommand("a", []byte("1")), putCommand("b", []byte("1")))
		ask := &kvpb.BackupRequest{}
		var held store.View
		for i, key := range []string{"a", "b"} {
			size := []int{10, 100}[i]
			q, err := NewBackupQuery(ask)
			if err != nil {
				t.Fatal(err)
			}
			q.Held = held
			encoded, err := f.Published().Backup(q, 1, 1, size)
			if key == "b" && !hold {
				if api.KindOf(err) != api.KindCompacted {
					t.Errorf("not held: %v", err)
				}
				break
			}
			page := &kvpb.BackupPage{}
			if err != nil || proto.Unmarshal(encoded, page) != nil || len(page.Kvs) != 1 || string(page.Kvs[0].Key) != key || string(page.Kvs[0].Value) != "1" {
				t.Fatalf("%v, %v", page, err)
			}
			ask.Revision, ask.Next = page.Revision, page.Next
			held = q.Held
			if !hold {
				held.Close()
				held = nil
			}
			f.apply(putCommand("b", []byte("2")), putCommand("b", []byte("3")),
				&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: 5}}})
			f.node.State().Discard(f.Published().DiscardTS)
		}
		if held != nil {
			t.Error("the last page holds a view")
		}
	}
}

// Revision 1 is the empty store, and not to be taken for the newest.
func TestBackupOfRevision1(t *testing.T) {
	f := newFixture(t)
	f.apply(putCommand("a", []byte("1")))
	all, err := gatherBackup(&kvpb.BackupRequest{Revision: 1}, func(bool) *Published { return f.Published() }, 1)
	if err != nil || all.Revision != 1 || len(all.Kvs) != 0 || verifyPages([]*kvpb.BackupPage{all}) != nil {
		t.Errorf("%v, %v", all, err)
	}
}
