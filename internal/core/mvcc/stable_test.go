package mvcc

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// hashedState hashes what is written, whatever the order inside one write.
type hashedState struct {
	store.State
	sum hash.Hash
}

func (s *hashedState) Write(muts []store.Mutation) error {
	sorted := slices.Clone(muts)
	slices.SortStableFunc(sorted, func(a, b store.Mutation) int {
		return cmp.Or(bytes.Compare(a.Key, b.Key), cmp.Compare(a.TS, b.TS))
	})
	for _, m := range sorted {
		fmt.Fprintf(s.sum, "%x=%x@%d,%v\n", m.Key, m.Value, m.TS, m.Delete)
	}
	return s.State.Write(muts)
}

// contenderKeys are of three locks, with others between them.
func contenderKeys(each int) (keys []string) {
	for _, name := range []string{"a", "a/b", "b"} {
		keys = append(keys, name, name+"/", name+"/x")
		for i := range each {
			keys = append(keys, fmt.Sprintf("%s/%016x", name, 7+i*0x1111111111111))
		}
	}
	return keys
}

// TestRowsAreStable: nodes of several versions serve together, so that what an entry writes
// and answers does not change by a byte. The sum is that of the first release.
func TestRowsAreStable(t *testing.T) {
	s := &hashedState{State: memstore.New(nil).State(), sum: sha256.New()}
	for seed := range uint64(12) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 7)), revision: 1, keys: contenderKeys(60), bulk: 90}
		g.model = newModel(8, 100)
		l := defaultLimits
		l.dedup.IDs, l.leaseKeys, l.segmentKeys = 8, 100, 4+int(seed)
		s.State = memstore.New(nil).State()
		m, err := open(s, 0, l)
		if err != nil {
			t.Fatal(err)
		}
		for index := uint64(1); index <= 100; {
			var entries []Entry
			for range 1 + g.IntN(3) {
				e := Entry{Index: index, Term: 1}
				for n := range g.IntN(6) {
					c := g.command()
					e.Commands = append(e.Commands, proto.Clone(c).(*command.Command))
					g.model.apply(c, store.At(index, n))
					g.revision = g.model.revision()
				}
				entries, index = append(entries, e), index+1
			}
			applied, err := m.Apply(entries)
			if err != nil {
				t.Fatal(err)
			}
			for _, res := range slices.Concat(applied.Results...) {
				b, err := proto.MarshalOptions{Deterministic: true}.Marshal(res.Response)
				if err != nil {
					t.Fatal(err)
				}
				fmt.Fprintf(s.sum, "%d %v %v %v %v\n", b, res.Err, res.Revision, res.Duplicate, res.Omitted)
			}
			fmt.Fprintf(s.sum, "%x\n", m.Published().Digest)
		}
	}
	const want = "b606b9d46bf7286d83bcde29199c1f6f0af3712faa57763e5bcf821163c13dc3"
	if got := hex.EncodeToString(s.sum.Sum(nil)); got != want {
		t.Errorf("all rows, results and digests have the sum %s, not %s", got, want)
	}
}
