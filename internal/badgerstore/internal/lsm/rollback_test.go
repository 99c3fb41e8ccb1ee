package lsm

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// OpenAt removes exactly the versions above its timestamp, wherever they are. Of a version that was
// written twice, the later value stays.
func TestOpenAt(t *testing.T) {
	type version struct {
		key string
		ts  store.TS
	}
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 1))
		cfg := config(t.TempDir(), rng)
		cfg.BaseTableBytes, cfg.BaseLevelBytes, cfg.NewTables = 8<<10, 16<<10, 6
		s, want, last := open(t, cfg), map[version]string{}, store.TS(overlapTS)
		for round := range 4 {
			for range 3 + rng.IntN(6) {
				var muts []store.Mutation
				last = max(overlapTS, last-min(last, store.TS(rng.IntN(2)*rng.IntN(60)))) // a replay
				for range 50 {
					last++
					m := store.Mutation{Key: fmt.Appendf(nil, "k%d", last%37), TS: last, Delete: rng.IntN(9) == 0}
					if !m.Delete {
						m.Value = fmt.Append(nil, rng.Int(), strings.Repeat(".", 200))
					}
					muts, want[version{string(m.Key), m.TS}] = append(muts, m), string(m.Value)
				}
				ok(t, s.Write(muts))
				ok(t, s.Sync())
				if rng.IntN(6) == 0 {
					merge(t, s)
				}
			}
			mark := s.Mark()
			ok(t, s.Close())
			last -= store.TS(rng.IntN(min(int(last)-overlapTS, 120)))
			maps.DeleteFunc(want, func(v version, _ string) bool { return v.ts > last })
			var err error
			s, err = OpenAt(cfg.Dir, cfg.Options, last)
			ok(t, err)
			if s.Mark() != mark {
				t.Fatalf("seed %d, round %d: mark %d, want %d", seed, round, s.Mark(), mark)
			}
			view, err := s.Read(math.MaxUint64)
			ok(t, err)
			got := map[version]string{}
			ok(t, view.Versions(func(m store.Mutation) error {
				got[version{string(m.Key), m.TS}] = string(m.Value)
				return nil
			}))
			view.Close()
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, round %d: %d versions differ from the %d up to %d", seed, round, len(got), len(want), last)
			}
		}
		ok(t, s.Close())
	}
}
