package mvcc

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"google.golang.org/protobuf/proto"
)

// modelClock is the model's part in the times of revisions.
type modelClock struct {
	roster     *command.Roster
	now, since int64
	stamp      stamp // of the current command
}

// tick follows the time of an entry, before each of its commands and after the last.
func (c *modelClock) tick(time int64, note string) {
	if c.roster.GetVersion() < roster.Version3 {
		return
	}
	if c.now = max(c.now, time); c.since == 0 {
		c.since = c.now
	}
	c.stamp = stamp{time: c.now, note: note}
}

// jumpingTime is the time of an entry: it mostly advances, and sometimes jumps either way.
func (g *generator) jumpingTime(index uint64) int64 {
	if g.chance(10) {
		return 1 + g.Int64N(1000+20*int64(index))
	}
	return 1000 + 10*int64(index)
}

// timedCommand is command in a cluster that is upgraded on the way, with notes from then on.
// Its hashes are real, because from cluster version 1 on remembered results rely on that.
func (g *generator) timedCommand(t *testing.T) *command.Command {
	r := g.model.clock.roster
	if r.GetVersion() < roster.Version3 && g.chance(10) {
		change, err := roster.NextVersion(r, foundCommand.GetChange().GetFound())
		if err != nil {
			t.Fatal(err)
		}
		return &command.Command{Op: &command.Command_Change{Change: change}}
	}
	if n := len(g.model.window); n > 0 && g.chance(10) {
		return g.model.window[g.IntN(n)].c
	}
	c := g.command()
	if r.GetVersion() >= roster.Version3 && g.chance(30) {
		c.Note = []string{"a", "ü\n", strings.Repeat("n", api.MaxNoteBytes)}[g.IntN(3)]
	}
	return withID(t, c, c.MsgId)
}

// readTimes compares RevisionAt with a search through the model's events.
func (h *history) readTimes(t *testing.T, p *Published) {
	t.Helper()
	now := p.Time + 5
	for range 3 {
		time, want := 900+h.g.Int64N(max(now-880, 1)), int64(1)
		known := p.TimedSince != 0 && time >= h.model.clock.since
		for rev := int64(2); rev <= p.Revision; rev++ {
			if h.model.events[rev][0].Kv.TimeNanos <= time {
				want = rev
			}
		}
		got, err := p.RevisionAt(time, now)
		switch {
		case time > now:
			known = api.KindOf(err) == api.KindFutureRevision
		case !known || want < p.Compacted:
			known = api.KindOf(err) == api.KindCompacted
		default:
			known = err == nil && got == want
		}
		if !known {
			t.Fatalf("at entry %d, time %d: revision %d, %v; the model has %d, %d compacted, times since %d", p.Index, time, got, err, want, p.Compacted, p.TimedSince)
		}
	}
}

// The model test with an upgrade, notes and clock jumps, and a backup of the result.
func TestStampsAgainstModel(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 5)), revision: 1, timed: true}
			h := newHistory(t, g, 100)
			if h.first.Published().TimedSince == 0 {
				t.Fatal("no revision has a time")
			}
			h.replicate(t)

			now := h.model.revision()
			from := 1 + g.Int64N(now)
			loaded := load(t, h.limits, pagesOf(g, h.model, from, now), 0)
			h.loadedState(t, loaded, 0, from < now)
			all, err := gatherBackup(&kvpb.BackupRequest{}, func(bool) *Published { return loaded.Published() }, 200)
			if err != nil || len(all.Kvs) != len(h.model.states[now]) {
				t.Fatal(len(all.GetKvs()), err)
			}
			for _, kv := range all.Kvs {
				if want := h.model.states[now][string(kv.Key)]; !proto.Equal(kv, want) {
					t.Errorf("the backup has %v, want %v", kv, want)
				}
			}
		})
	}
}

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
	for r := f.Published().Roster; r.Version < roster.Version3; r = f.Published().Roster {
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
	if got := stampOf(kv); got != (stamp{10, "root", "why"}) {
		t.Errorf("a put by root: %+v", got)
	}
	expire := &command.Expire{Keys: []*command.ExpireKey{{Key: kv.Key, ModRevision: kv.ModRevision}}}
	e := f.at(20, &command.Command{Op: &command.Command_Expire{Expire: expire}}).Events[0]
	if !e.Expired || stampOf(e.Kv) != (stamp{time: 20}) {
		t.Errorf("an expiry: %v", e)
	}
}

// A repeated transaction that read its own put, as a lock does, gets the same answer.
func TestRepeatedTxnKeepsItsStamp(t *testing.T) {
	f := newFixture(t)
	f.at(1, foundCommand)
	for version := uint32(2); version <= roster.Version3; version++ {
		raise := &command.Raise{Version: version, Changes: f.Published().Roster.Changes}
		f.at(1, &command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Raise{Raise: raise}}}})
	}
	c := withID(t, noted("why", &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{
		{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("k"), Value: []byte("v")}}},
		{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("k")}}},
	}}}}), "id")
	first, again := f.at(10, c).Results[0][0], f.at(20, c).Results[0][0]
	kv := first.Response.(*kvpb.TxnResponse).Responses[1].GetRange().Kvs[0]
	if stampOf(kv) != (stamp{time: 10, note: "why"}) || !again.Duplicate || !proto.Equal(first.Response, again.Response) {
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
