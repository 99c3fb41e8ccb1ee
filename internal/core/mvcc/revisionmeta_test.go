package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// at applies commands in an entry with a time.
func (f *fixture) at(time int64, commands ...*command.Command) *Applied {
	f.t.Helper()
	applied, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: time, Commands: commands}})
	if err != nil {
		f.t.Fatal(err)
	}
	return applied
}

func noted(note string, c *command.Command) *command.Command {
	c.Note = note
	return c
}

func TestAuthorsAndRefusedNotes(t *testing.T) {
	f := withUsers(t)
	f.apply(enableUsers)
	refused := func(note string, want api.Kind) {
		t.Helper()
		if a := f.at(1, by("1", noted(note, putCommand("k", nil)))); kindOf(a.Results[0][0]) != want || len(a.Events) > 0 {
			t.Errorf("a note of %d bytes: %+v, want %s", len(note), a.Results[0][0], want)
		}
	}
	refused("too early", api.KindUnavailable)
	for r := f.Published().Roster; r.Version < 3; r = f.Published().Roster {
		f.at(1, by("1", &command.Command{Op: &command.Command_Change{Change: &command.Change{
			Change: &command.Change_Raise{Raise: &command.Raise{Version: r.Version + 1, Changes: r.Changes}},
		}}}))
		if f.Published().Roster.Version == r.Version {
			t.Fatal("the version was not raised")
		}
	}
	refused(strings.Repeat("n", api.MaxNoteBytes+1), api.KindTooLarge)

	put := noted("why", putCommand("k", nil))
	put.GetPut().TtlMillis = 1000
	kv := f.at(10, by("1", put)).Events[0].Kv
	if got := stored.RevisionMetaOf(kv); got != (stored.RevisionMeta{Time: 10, Author: "root", Note: "why"}) {
		t.Errorf("a put by root: %+v", got)
	}
	expire := &command.Expire{Keys: []*command.ExpireKey{{Key: kv.Key, ModRevision: kv.ModRevision}}}
	e := f.at(20, &command.Command{Op: &command.Command_Expire{Expire: expire}}).Events[0]
	if !e.Expired || stored.RevisionMetaOf(e.Kv) != (stored.RevisionMeta{Time: 20}) {
		t.Errorf("an expiry: %v", e)
	}
}

// A repeated transaction that read its own put, as a lock does, gets the same answer.
func TestRepeatedTxnKeepsItsMetadata(t *testing.T) {
	f := newFixture(t)
	f.at(1, foundCommand)
	for version := uint32(2); version <= 3; version++ {
		raise := &command.Raise{Version: version, Changes: f.Published().Roster.Changes}
		f.at(1, &command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Raise{Raise: raise}}}})
	}
	c := withID(t, noted("why", &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{
		{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("k"), Value: []byte("v")}}},
		{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("k")}}},
	}}}}), "id")
	first, again := f.at(10, c).Results[0][0], f.at(20, c).Results[0][0]
	kv := first.Response.(*kvpb.TxnResponse).Responses[1].GetRange().Kvs[0]
	if stored.RevisionMetaOf(kv) != (stored.RevisionMeta{Time: 10, Note: "why"}) || !again.Duplicate || !proto.Equal(first.Response, again.Response) {
		t.Errorf("%v, then %v", first.Response, again.Response)
	}
}

// Authors and notes count toward the size of a page, or small keys would overflow a message.
func TestNotesCountInPages(t *testing.T) {
	pages := []*kvpb.BackupPage{{Revision: 2, Count: 10}}
	for i := range 10 {
		kv := loadKV(fmt.Sprint(i), 2, 2, 1)
		kv.TimeNanos, kv.Note = 1, strings.Repeat("n", api.MaxNoteBytes)
		pages[0].Kvs = append(pages[0].Kvs, kv)
	}
	p := load(t, defaultLimits, pages, 0).Published()
	for _, by := range []kvpb.RangeRequest_SortTarget{kvpb.RangeRequest_KEY, kvpb.RangeRequest_MOD} {
		r, err := p.Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, MaxBytes: 1000, SortTarget: by})
		if err != nil || len(r.Kvs) != 3 || !r.More {
			t.Errorf("sorted by %v: %d keys, %v", by, len(r.GetKvs()), err)
		}
	}
}
