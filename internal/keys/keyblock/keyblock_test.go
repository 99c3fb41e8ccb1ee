package keyblock

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// A scan that skips blocks finds the same events as one that does not, and looks at few others.
func TestSkipMissesNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	key := func() []byte { return fmt.Appendf(nil, "/%05d", rng.IntN(20_000)) }
	keys := make([][]byte, 20*indexedEvents+7)
	for i := range keys {
		keys[i] = key()
	}
	keyAt := func(i int) []byte { return keys[i] }
	var index Index
	for round := range 300 {
		from, first := rng.IntN(len(keys)), key()
		end := [][]byte{nil, {0}, key(), keyspace.PrefixEnd(first)}[round%4]
		want, got, looked := 0, 0, 0
		for _, k := range keys[from:] {
			if keyspace.Contains(first, end, k) {
				want++
			}
		}
		for i := index.Skip(from, len(keys), keyAt, first, end); i < len(keys); i = index.Skip(i+1, len(keys), keyAt, first, end) {
			looked++
			if keyspace.Contains(first, end, keys[i]) {
				got++
			}
		}
		if got != want || looked > (want+2)*indexedEvents {
			t.Fatalf("[%q, %q) from %d: found %d of %d events, and looked at %d", first, end, from, got, want, looked)
		}
	}
}
