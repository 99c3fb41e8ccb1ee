package mvcc

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// remembers is a random command with an id: a put, one with a large result, one
// that fails, or one that was there before.
func remembers(rng *rand.Rand, before []*command.Command) *command.Command {
	if n := rng.IntN(20); n == 0 && len(before) > 0 {
		return proto.Clone(before[rng.IntN(len(before))]).(*command.Command)
	}
	c := putCommand(fmt.Sprint(rng.IntN(50)), make([]byte, rng.IntN(3000)))
	c.MsgId, c.RequestHash = fmt.Sprint(len(before)), []byte("hash")
	switch rng.IntN(10) {
	case 0:
		c.GetPut().PrevKv = true
	case 1:
		c.GetPut().Key = []byte(strings.Repeat("k", 4000))
		c.IfRevision = new(int64)
	case 2:
		c.GetPut().IgnoreLease, c.GetPut().Key = true, []byte("none")
	case 3:
		c.GetPut().TtlMillis = 1000
	}
	return c
}

// TestPackedSlots: the ids that entries remember share records; whatever of the
// window is evicted, and wherever the machine is opened, the rest is found.
func TestPackedSlots(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 4))
		l := defaultLimits
		l.dedup.IDs, l.dedup.Bytes = 2+rng.IntN(900), 1+rng.IntN(400_000)
		st := memstore.New(nil).State()
		m, err := open(st, 0, l)
		if err != nil {
			t.Fatal(err)
		}
		var all []*command.Command
		first := map[string]Result{}
		for n := range 8 {
			batch := make([]Entry, 1+rng.IntN(4))
			for i := range batch {
				batch[i] = Entry{Index: m.meta.Index + 1 + uint64(i), Term: 1}
				if n == 4 && i == 0 {
					batch[i].Commands = append(batch[i].Commands, foundCommand)
				}
				for range 1 + rng.IntN(1+rng.IntN(300)) {
					c := remembers(rng, all)
					if batch[i].Commands = append(batch[i].Commands, c); c.MsgId == fmt.Sprint(len(all)) {
						all = append(all, c)
					}
				}
			}
			applied, err := m.Apply(batch)
			if err != nil {
				t.Fatal(err)
			}
			for i, results := range applied.Results {
				for n, res := range results {
					if id := batch[i].Commands[n].MsgId; id == "" {
						continue
					} else if !res.Duplicate {
						first[id] = res
					} else {
						sameResult(t, id, res, first[id])
					}
				}
			}
			again, err := open(st, m.meta.Index, l)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := again.dedup.Extent(), m.dedup.Extent(); !reflect.DeepEqual(got, want) {
				t.Fatalf("opened at %d with the window %+v, not %+v", m.meta.Index, got, want)
			}
			again.sameSlots(t, all, first)
			m.sameSlots(t, all, first)
		}
	}
}

func sameResult(t *testing.T, id string, got, want Result) {
	t.Helper()
	same := got.Duplicate && got.Revision == want.Revision && reflect.DeepEqual(got.Err, want.Err)
	if want.Response != nil && !got.Omitted {
		same = same && proto.Equal(got.Response, want.Response)
	}
	if !same {
		t.Fatalf("id %s: %+v, then %+v", id, want, got)
	}
}

// sameSlots checks that every id of the window is found, with the result of then.
func (m *Machine) sameSlots(t *testing.T, commands []*command.Command, then map[string]Result) {
	t.Helper()
	remembered := 0
	for _, c := range commands {
		res, found, err := m.Recall(c)
		if err != nil {
			t.Fatal(err)
		}
		if found {
			remembered++
			sameResult(t, c.MsgId, res, then[c.MsgId])
		}
	}
	if want := m.dedup.Extent().Len(); remembered != want {
		t.Fatalf("%d ids are found, but the window has %d", remembered, want)
	}
}

// TestMissingSlots: a machine does not open without one of its records.
func TestMissingSlots(t *testing.T) {
	for _, missing := range []uint64{0, 2, 4} {
		f := newFixture(t)
		for i := range 3 {
			a, b := putCommand("k", nil), putCommand("k", nil)
			a.MsgId, b.MsgId = fmt.Sprint(i, "a"), fmt.Sprint(i, "b")
			f.apply(a, b)
		}
		if err := f.node.State().Write([]store.Mutation{stored.Deletion(stored.AppendSlotKey(nil, missing), f.Published().TS)}); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(f.node.State(), 3); !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("opened without the ids from %d on: %v", missing, err)
		}
	}
}
