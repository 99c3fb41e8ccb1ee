package admincmd

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// TestDividesChanges: each change counts for the longest prefix in the list, once, and
// no busy key or prefix is missing.
func TestDividesChanges(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var s changeSampler
		for range r.IntN(3 * samplePagesMax) {
			p := changePage{weight: 1 + 9*r.Float64(), took: time.Second}
			for range r.IntN(50) {
				p.keys = append(p.keys, randomKey(r))
			}
			s.add(p)
		}
		if len(s.pages) > samplePagesMax {
			t.Fatalf("seed %d: %d pages are kept", seed, len(s.pages))
		}
		list := s.busiest()
		longest := func(key string) (found string) {
			for _, c := range list {
				if (c.Prefix == key || strings.HasSuffix(c.Prefix, "/") && strings.HasPrefix(key, c.Prefix)) && len(c.Prefix) > len(found) {
					found = c.Prefix
				}
			}
			return found
		}
		want, left, total := map[string]float64{}, map[string]float64{}, 0.0
		for _, p := range s.pages {
			for _, key := range p.keys {
				total += p.weight
				want[longest(key)] += p.weight
				for i := range key { // changes that an unlisted prefix would cover
					if prefix := key[:i+1]; len(prefix) > len(longest(key)) && (i == len(key)-1 || key[i] == '/') {
						left[prefix] += p.weight
					}
				}
			}
		}
		for _, c := range list {
			if n := want[c.Prefix]; math.Abs(c.Rate*float64(len(s.pages))-n) > 1e-6*total || math.Abs(c.Share*total-n) > 1e-6*total {
				t.Errorf("seed %d: %+v, want %v of %v in %d s", seed, c, n, total, len(s.pages))
			}
			delete(want, c.Prefix)
		}
		for prefix, n := range want {
			t.Errorf("seed %d: %v changes of %q are in no line", seed, n, prefix)
		}
		for prefix, n := range left {
			if n > minShare*total+1e-6 {
				t.Errorf("seed %d: %q has %v of %v changes, and no line", seed, prefix, n, total)
			}
		}
	}
}

// randomKey has few parts, the first ones more often, and sometimes odd slashes.
func randomKey(r *rand.Rand) string {
	key := ""
	for range 1 + r.IntN(4) {
		key += strings.Repeat("/", r.IntN(3)) + string(rune('a'+min(r.IntN(9), r.IntN(9))))
	}
	return key + strings.Repeat("/", r.IntN(2))
}
