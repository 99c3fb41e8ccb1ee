package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// foundCommand begins the cluster version that has brief slots.
var foundCommand = &command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Found{Found: &command.Roster{
	Version: dedup.VersionBriefSlots, Members: []*command.Member{{Id: 1, Name: "n"}}, Voters: []uint64{1},
}}}}}

// withID is c under a message id, as a client sends it.
func withID(t *testing.T, c *command.Command, id string) *command.Command {
	t.Helper()
	c = proto.CloneOf(c)
	c.MsgId, c.Principal, c.RequestHash = "", "", nil
	if _, err := command.Encode(c, id, ""); err != nil {
		t.Fatal(err)
	}
	return c
}

// slotsHave tells whether a remembered answer has these bytes.
func (f *fixture) slotsHave(part []byte) (has bool) {
	view, err := f.node.State().Read(f.Published().TS)
	if err != nil {
		f.t.Fatal(err)
	}
	defer view.Close()
	it := view.Scan([]byte{stored.PrefixDedup}, []byte{stored.PrefixDedup + 1}, false)
	defer it.Close()
	for it.Next() {
		has = has || bytes.Contains(it.Value(), part)
	}
	return has
}

// snapshot is the same state on another node.
func (f *fixture) snapshot() *fixture {
	f.t.Helper()
	other := memstore.New(nil)
	view, err := f.node.State().Read(f.Published().TS)
	if err != nil {
		f.t.Fatal(err)
	}
	defer view.Close()
	if err := view.Versions(func(mut store.Mutation) error { return other.State().Write([]store.Mutation{mut}) }); err != nil {
		f.t.Fatal(err)
	}
	m, err := Open(other.State(), f.Published().Index)
	if err != nil {
		f.t.Fatal(err)
	}
	return &fixture{m, f.t, other}
}

// TestAnswersAreRepeated: a repeated transaction gets the first answer, whatever became of
// the keys since, and whichever version remembered it. What it has put is stored once from
// the new version on.
func TestAnswersAreRepeated(t *testing.T) {
	value := bytes.Repeat([]byte("value"), 50)
	txn := withID(t, parse(t, fmt.Sprintf(`txn{compare{key:"a" target:MOD number:0}
		success{put{key:"a" value:%q}} success{put{key:"b" value:%[1]q}} success{range{key:"b"}} success{range{key:"a"}}
		failure{range{key:"a"}}}`, value), &command.Command{}), "txn")
	put := withID(t, putCommand("some/key", value), "put")
	for _, brief := range []bool{false, true} {
		f := newFixture(t)
		if brief {
			f.apply(foundCommand)
		}
		first := f.apply(txn, put, txn).Results[0]
		if !first[0].Response.ProtoReflect().IsValid() || proto.Size(first[0].Response) < 2*len(value) {
			t.Fatalf("the transaction has not read its values: %v", first[0])
		}
		sameResult(t, "txn", first[2], first[0])
		if f.slotsHave(value) == brief || f.slotsHave([]byte("some/key")) == brief {
			t.Errorf("brief %v: the answers have keys and values %v", brief, !brief)
		}
		repeat := func(after string) {
			t.Helper()
			for i, res := range f.apply(txn, put).Results[0] {
				if res.Omitted {
					t.Errorf("after %s: omitted", after)
				}
				sameResult(t, after, res, first[i])
			}
		}
		repeat("another entry")
		f.apply(putCommand("a", []byte("other")), deleteCommand("b", ""), putCommand("some/key", nil))
		repeat("an overwrite")
		f.apply(parse(t, fmt.Sprintf("compact{revision:%d}", f.Published().Revision), &command.Command{}))
		f.node.State().Discard(f.Published().DiscardTS)
		repeat("a compaction")
		if !brief {
			f.apply(foundCommand)
			repeat("the new version")
		}
		f = f.snapshot()
		repeat("a snapshot")
	}
}

// TestWhatIsNotPut: results that look like a put of the transaction, and are none.
func TestWhatIsNotPut(t *testing.T) {
	for _, ops := range []string{
		`success{put{key:"a" value:"1"}} success{range{key:"a" revision:2}}`,
		`success{put{key:"a" value:"1"}} success{range{key:"a" keys_only:true}}`,
		`success{put{key:"a" value:"1"}} success{range{key:"a" count_only:true}}`,
		`success{put{key:"a" value:"1"}} success{range{key:"a" range_end:"c"}}`,
		`success{put{key:"a" value:"1"}} success{range{key:"a" range_end:"c" limit:1}}`,
		`success{put{key:"a" value:"1"}} success{range{key:"none"}}`,
		`success{put{key:"a" ignore_value:true}} success{range{key:"a"}}`,
		`success{put{key:"a" value:"1" prev_kv:true}} success{range{key:"a"}}`,
		`success{range{key:"a"}} success{put{key:"a" value:"1"}}`,
		`success{txn{success{put{key:"a" value:"1"}}}} success{range{key:"a"}}`,
		`success{delete_range{key:"b" prev_kv:true}} success{put{key:"a" value:"1"}}`,
		`compare{key:"none" target:MOD number:3} success{put{key:"a"}}`,
	} {
		f := newFixture(t)
		f.apply(foundCommand, putCommand("a", []byte("1")), putCommand("b", []byte("1")))
		c := withID(t, parse(t, "txn{"+ops+"}", &command.Command{}), "id")
		results := f.apply(c, c).Results[0]
		sameResult(t, ops, results[1], results[0])
	}
}

// TestNoHash: without a hash another request can come with the id, and gets the first answer.
func TestNoHash(t *testing.T) {
	f := newFixture(t)
	a, b := putCommand("a", nil), putCommand("b", nil)
	a.MsgId, b.MsgId = "id", "id"
	results := f.apply(foundCommand, a, b).Results[0]
	sameResult(t, "id", results[2], results[1])
}

// TestBriefSlotsTellTheSame: random commands are answered, repeated and evicted as without
// brief slots.
func TestBriefSlotsTellTheSame(t *testing.T) {
	for seed := range uint64(20) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 11)), revision: 1}
		g.model = newModel(modelWindow, modelLeaseKeys)
		plain, brief := newFixture(t), newFixture(t)
		for _, f := range []*fixture{plain, brief} {
			f.limits.dedup.Bytes, f.limits.dedup.ResultBytes = 2000, 100
			f.reopenEmpty()
		}
		plain.apply(&command.Command{})
		brief.apply(foundCommand)
		var sent []*command.Command
		for index := uint64(2); index < 60; index++ {
			var commands []*command.Command
			for n := range 1 + g.IntN(5) {
				c := withID(t, g.command(), fmt.Sprint(len(sent)))
				if len(sent) > 0 && g.chance(50) {
					c = sent[max(0, len(sent)-1-g.IntN(8))]
				} else {
					sent = append(sent, c)
				}
				commands = append(commands, c)
				g.model.apply(c, store.At(index, n))
			}
			g.revision = g.model.revision()
			want, got := plain.apply(commands...).Results[0], brief.apply(commands...).Results[0]
			for n := range want {
				if got[n].Duplicate != want[n].Duplicate || got[n].Omitted != want[n].Omitted || got[n].Revision != want[n].Revision ||
					(got[n].Err == nil) != (want[n].Err == nil) || got[n].Err == nil && !proto.Equal(got[n].Response, want[n].Response) {
					t.Fatalf("seed %d, entry %d, %v:\n got %+v\nwant %+v", seed, index, commands[n], got[n], want[n])
				}
			}
			if plain.dedup.Extent().Tail != brief.dedup.Extent().Tail || plain.dedup.Extent().Bytes != brief.dedup.Extent().Bytes {
				t.Fatalf("seed %d, entry %d: ids from %d on, not %d", seed, index, brief.dedup.Extent().Tail, plain.dedup.Extent().Tail)
			}
		}
	}
}
