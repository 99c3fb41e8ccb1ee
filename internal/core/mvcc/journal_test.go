package mvcc

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// journalEntry returns all pages of an entry as one, each from a query of its own.
func journalEntry(p *Published, number uint64) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	for ask := (&kvpb.BackupRequest{Entry: number}); ; ask.Revision, ask.Next = all.Revision, all.Next {
		q, err := NewBackupQuery(ask)
		if err != nil {
			return nil, err
		}
		page, err := p.Backup(q, 0, 7, 1)
		if q.Held != nil {
			q.Held.Close()
		}
		if err != nil {
			return nil, err
		}
		all.Next = nil
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(page, all); err != nil || len(all.Next) == 0 {
			return all, err
		}
	}
}

func TestJournal(t *testing.T) {
	f := withUsers(t)
	must := func(c *command.Command) {
		t.Helper()
		if err := f.apply(c).Results[0][0].Err; err != nil {
			t.Fatal(err)
		}
	}
	addRole := func(name string) *command.Command {
		return authCommand(&kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: name}}})
	}
	put := &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/k")}}}
	for f.Published().Roster.Version < 3 {
		if n := f.Published().NextEntry(); n != 0 {
			t.Fatalf("cluster version %d has a journal: next entry %d", f.Published().Roster.Version, n)
		}
		raise, err := roster.NextVersion(f.Published().Roster, f.Published().Roster)
		if err != nil {
			t.Fatal(err)
		}
		must(&command.Command{Op: &command.Command_Change{Change: raise}})
	}
	must(put)
	revision, users := f.Published().Revision, len(f.Published().Auth.Backup())
	must(addRole("first"))
	f.apply(addRole("first")) // it fails, so it has no entry
	must(addRole("second"))
	must(put)

	for number, want := range map[uint64]string{
		1: fmt.Sprint(1, revision, 2, users+1), 2: fmt.Sprint(2, revision, 3, users+2), 3: fmt.Sprint(0, revision+1, 3, 0),
	} {
		page, err := journalEntry(f.Published(), number)
		if got := fmt.Sprint(page.GetEntry().GetNumber(), page.GetRevision(), page.GetNextEntry(), len(page.GetAuth().GetChanges())); err != nil || got != want || len(page.Kvs) > 0 {
			t.Errorf("entry %d: number, revision, next entry and users are %s, want %s; %v", number, got, want, err)
		}
	}
	base, err := gatherBackup(&kvpb.BackupRequest{Revision: revision}, func(bool) *Published { return f.Published() }, 100)
	if err != nil || base.NextEntry != 1 {
		t.Errorf("a base of revision %d is followed by entry %d, want 1; %v", revision, base.GetNextEntry(), err)
	}

	for range backuppages.JournalLength / 2 {
		f.apply(addRole("r"), authCommand(&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteRole{DeleteRole: &kvpb.NameOnly{Name: "r"}}}))
	}
	if page, err := journalEntry(f.Published(), 1); err != nil || page.Entry.Number != 1 || len(page.Auth.Changes) != users+1 {
		t.Errorf("an entry that only earlier states have: %v, %v", page, err)
	}
	must(put)
	must(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: f.Published().Revision}}})
	f.st.Discard(f.Published().DiscardTS)
	if _, err := journalEntry(f.Published(), 2); api.KindOf(err) != api.KindCompacted {
		t.Errorf("an entry that is gone: %v", err)
	}
	reopened, err := Open(f.st, f.Published().Index)
	if err != nil || reopened.Published().NextEntry() != backuppages.JournalLength+3 {
		t.Errorf("after reopening: %v, %v", reopened, err)
	}
}
