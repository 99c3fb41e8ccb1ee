package etcddb

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// With any number of runs, each key comes once, in order, with what came with it first.
func TestSorter(t *testing.T) {
	for seed := range uint64(50) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		s := newSorter(t.TempDir())
		s.limit = 1 + rnd.IntN(2000)
		want := map[string]string{}
		for n := range rnd.IntN(300) {
			key, value := fmt.Sprint(rnd.IntN(100)), fmt.Sprint(n)
			if _, ok := want[key]; !ok {
				want[key] = value
			}
			must.OK(t, s.add([]byte(key), []byte(value)))
		}
		var keys []string
		err := s.each(func(key, value []byte) error {
			keys = append(keys, string(key))
			if want[string(key)] != string(value) {
				t.Errorf("seed %d: %s has %s, want %s", seed, key, value, want[string(key)])
			}
			return nil
		})
		s.close()
		if err != nil || len(keys) != len(want) || !slices.IsSorted(keys) {
			t.Errorf("seed %d, limit %d: %d keys of %d, %v: %q", seed, s.limit, len(keys), len(want), err, keys)
		}
	}
}
