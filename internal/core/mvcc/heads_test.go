package mvcc

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// The end of a lease with many keys writes the same whether they are known from memory,
// are read in one walk, or one by one because much is between them. A large value, whose
// chunks go with its key, is among them.
func TestEndOfManyKeys(t *testing.T) {
	for _, others := range []int{0, 1, 12} {
		var sums [2]string
		for i, cold := range []bool{false, true} {
			s := &hashedState{State: memstore.New(nil).State(), sum: sha256.New()}
			f := &fixture{t: t}
			var err error
			if f.Machine, err = Open(s, 0); err != nil {
				t.Fatal(err)
			}
			list := []*command.Command{grantCommand(1), leasedPut("large", 1)}
			list[1].GetPut().Value = make([]byte, stored.ChunkBytes+1)
			for n := range 900 {
				key := fmt.Sprintf("key/%04d", n)
				if n%(others+1) == 0 {
					list = append(list, leasedPut(key, 1))
				} else {
					list = append(list, putCommand(key, nil))
				}
			}
			f.apply(list...)
			if cold {
				if f.Machine, err = Open(s, 1); err != nil {
					t.Fatal(err)
				}
			}
			f.apply(putCommand("key/0000", nil), deleteCommand("key/0100", "key/0200"), revokeCommand(1))
			sums[i] = fmt.Sprintf("%x %x", s.sum.Sum(nil), f.Published().Digest)
		}
		if sums[0] != sums[1] {
			t.Errorf("%d others between two keys: %s from memory, %s from the store", others, sums[0], sums[1])
		}
	}
}

// A key that a lease has and the store has not is damage, also in a walk.
func TestWalkFindsDamage(t *testing.T) {
	for _, missing := range []string{"key/0000", "key/0050", "key/0099"} {
		f := newFixture(t)
		list := []*command.Command{grantCommand(1)}
		for n := range 100 {
			list = append(list, leasedPut(fmt.Sprintf("key/%04d", n), 1))
		}
		f.apply(list...)
		if err := f.node.State().Write([]store.Mutation{{Key: stored.AppendUserKey(nil, []byte(missing)), TS: store.EndOf(1), Delete: true}}); err != nil {
			t.Fatal(err)
		}
		var err error
		if f.Machine, err = Open(f.node.State(), 1); err != nil {
			t.Fatal(err)
		}
		if _, err = f.Apply([]Entry{{Index: 2, Commands: []*command.Command{revokeCommand(1)}}}); !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("without %s: %v", missing, err)
		}
	}
}
