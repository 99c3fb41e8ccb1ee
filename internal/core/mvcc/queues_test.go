package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

// TestQueuesAgainstReading runs the same random commands with queues in memory, with
// little room for them, and with none, where each question reads the whole queue.
func TestQueuesAgainstReading(t *testing.T) {
	for seed := range uint64(10) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 8)), revision: 1, keys: contenderKeys(9), model: newModel(8, 100), bulk: 12}
		g.keys = slices.Compact(slices.Sorted(slices.Values(append(g.keys, slices.Concat(mixedContenders, []string{"a/b/7", "b/8"})...))))
		var machines []*Machine
		for _, room := range []int{0, 15 * lockqueue.PlaceBytes, queueBytesMax} {
			l := defaultLimits
			l.dedup.IDs, l.leaseKeys, l.queueBytes = 8, 100, room
			m, err := open(memstore.New(nil).State(), 0, l)
			if err != nil {
				t.Fatal(err)
			}
			machines = append(machines, m)
		}
		for index := uint64(1); index <= 250; index++ {
			var list []*command.Command
			for n := range g.IntN(6) {
				c := g.command()
				c.MsgId, c.RequestHash = "", nil // the generator gives different requests the same hash
				if r := g.model.roster; r.Version < roster.Version && g.chance(6) {
					change, err := roster.NextVersion(r, &command.Roster{Members: []*command.Member{{Id: 1}}, Voters: []uint64{1}})
					must(t, err)
					c = &command.Command{Op: &command.Command_Change{Change: change}}
				}
				list = append(list, proto.Clone(c).(*command.Command))
				g.model.apply(c, store.At(index, n))
				g.revision = g.model.revision()
			}
			name, limit := []byte([]string{"a", "a/b", "b"}[g.IntN(3)]), 1+g.IntN(12)
			var want string
			for i, m := range machines {
				applied, err := m.Apply([]Entry{{Index: index, Term: 1, Commands: list}})
				if err != nil {
					t.Fatal(err)
				}
				queue := g.model.states[g.revision].contenders(name, g.model.roster)
				got := fmt.Sprintf("%x %v", m.Published().Digest, applied.Results)
				sameQueue(t, m.Published(), name, queue[:min(limit, len(queue))])
				if i == 0 {
					want = got
				} else if got != want {
					t.Fatalf("seed %d, entry %d: with queues in memory\n%s\nwithout\n%s", seed, index, got, want)
				}
			}
		}
		if with := machines[2].queues.Tree.Len(); with == 0 {
			t.Fatal("no queue was kept in memory")
		}
	}
}

// sameQueue asks for the first contenders, and for the places of each.
func sameQueue(t *testing.T, p *Published, name []byte, want []*kvpb.KeyValue) {
	t.Helper()
	got, err := p.Contenders(name, max(1, len(want)))
	if err != nil || !slices.EqualFunc(got, want, func(x, y *kvpb.KeyValue) bool { return proto.Equal(x, y) }) {
		t.Fatalf("at entry %d: contenders of %q: %v %v, want %v", p.Index, name, got, err, want)
	}
	for i, kv := range want {
		if _, _, short := lockkey.Short(kv.Key); short { // no request waits with such a key
			continue
		}
		for create := kv.CreateRevision - 1; create <= kv.CreateRevision; create++ {
			n, found, err := p.Ahead(kv.Key, create)
			if err != nil || found != (create == kv.CreateRevision) || found && int(n) != i {
				t.Fatalf("contender %d: %d ahead, found %v, error %v", i, n, found, err)
			}
		}
	}
}

// What a question takes of the store does not depend on how many contend, once it was asked.
func TestCostOfQueues(t *testing.T) {
	txn := &kvpb.TxnRequest{Compare: []*kvpb.Compare{{Target: kvpb.Compare_LOCK, Key: []byte("job"), Number: 2}}}
	questions := map[string]func(f *fixture, contenders int) bool{
		"fence": func(f *fixture, _ int) bool {
			a := f.apply(&command.Command{Op: &command.Command_Txn{Txn: txn}})
			return a.Results[0][0].Response.(*kvpb.TxnResponse).Succeeded
		},
		"holder": func(f *fixture, _ int) bool {
			first, err := f.Published().Contenders([]byte("job"), 1)
			return err == nil && first[0].CreateRevision == 2
		},
		"ahead": func(f *fixture, contenders int) bool {
			n, found, err := f.Published().Ahead(fmt.Appendf(nil, "job/%016x", contenders), int64(contenders)+1)
			return err == nil && found && int(n) == contenders-1
		},
	}
	for name, ask := range questions {
		cost := func(contenders int) countingState {
			f := newFixture(t)
			var list []*command.Command
			for i := range contenders {
				list = append(list, putCommand(fmt.Sprintf("job/%016x", i+1), nil))
			}
			f.apply(list...)
			s := &countingState{State: f.st}
			f.st = s
			right := ask(f, contenders)
			f.apply(putCommand("other", nil))
			s.gets, s.scans, s.muts = 0, 0, 0
			if !right || !ask(f, contenders) {
				t.Errorf("%s: a wrong answer with %d contenders", name, contenders)
			}
			return countingState{gets: s.gets, scans: s.scans, muts: s.muts}
		}
		if few, many := cost(2), cost(900); few != many || few.scans > 0 {
			t.Errorf("%s: %+v with 2 contenders, %+v with 900", name, few, many)
		}
	}
}
