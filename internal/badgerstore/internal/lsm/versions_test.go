package lsm

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// BenchmarkVersions iterates over keys that were written once, and over 64 in
// their middle that have 2000 versions each.
func BenchmarkVersions(b *testing.B) {
	const keys, hotFrom, hotTo, versions = 10_000, 5000, 5064, 2000
	s := open(b, config(b.TempDir(), nil))
	key := func(k int) []byte { return fmt.Appendf(nil, "key/%08d", k) }
	for v := range versions {
		var muts []store.Mutation
		for k := hotFrom; k < hotTo; k++ {
			muts = append(muts, store.Mutation{Key: key(k), Value: make([]byte, 256), TS: store.At(uint64(v+1), k-hotFrom)})
		}
		for k := v * keys / versions; k < (v+1)*keys/versions; k++ {
			muts = append(muts, store.Mutation{Key: key(k), Value: make([]byte, 256), TS: store.At(uint64(v+1), 100+k%100)})
		}
		must.OK(b, s.Write(muts))
	}
	for _, c := range []struct {
		name     string
		from, to int
		index    uint64
	}{
		{"plain", 2000, 2100, versions},
		{"beside", hotFrom - 100, hotFrom, versions},
		{"hot", hotFrom, hotTo, versions},
		{"then", hotFrom, hotTo, versions / 2},
	} {
		for _, reverse := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/reverse=%v", c.name, reverse), func(b *testing.B) {
				b.ReportAllocs()
				view, err := s.Read(store.EndOf(c.index))
				must.OK(b, err)
				defer view.Close()
				for b.Loop() {
					it, n := view.Scan(key(c.from), key(c.to), reverse), 0
					for ; it.Next(); n++ {
						it.Value()
					}
					if it.Close(); n != c.to-c.from || it.Err() != nil {
						b.Fatal(n, it.Err())
					}
				}
			})
		}
	}
}
