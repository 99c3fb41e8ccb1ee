package keyspace

import (
	"bytes"
	"slices"
	"testing"
)

// Every range with short bounds is compared with its keys, which Contains enumerates as a bit set.
func TestAgainstEnumeration(t *testing.T) {
	bounds := bytes.Split([]byte(",\x00,a,a\x00,a\xff,b,\xff,\xff\xff"), []byte(","))
	keys := append(slices.Clone(bounds), []byte("\x00\x00"), []byte("a\x00\x00"), []byte("a\xff\xff"), []byte("c"), []byte("\xff\x00"), []byte("\xff\xff\xff"))
	where := func(in func(k []byte) bool) (set uint) {
		for i, k := range keys {
			if in(k) {
				set |= 1 << i
			}
		}
		return set
	}
	members := map[*Range]uint{}
	for _, key := range bounds {
		if where(func(k []byte) bool { return bytes.HasPrefix(k, key) != Contains(key, PrefixEnd(key), k) }) != 0 {
			t.Errorf("the prefix %q ends at %q", key, PrefixEnd(key))
		}
		for _, end := range bounds {
			r, set := Of(key, end), where(func(k []byte) bool { return Contains(key, end, k) })
			if r.Empty() != (set == 0) || Empty(key, end) != (set == 0) || Accessed(key, end).Empty() {
				t.Errorf("%q to %q: %q has the keys %b", key, end, r, set)
			}
			if set != 0 {
				members[&r] = set
			}
		}
	}
	for a, inA := range members {
		for b, inB := range members {
			union := Merge([]Range{*a, *b})
			for c, inC := range members {
				if union.Covers(*c) != (inC&^(inA|inB) == 0) || union.Overlaps(*c) != (inC&(inA|inB) != 0) {
					t.Fatalf("%q and %q merge to %q, which is wrong about %q", *a, *b, union, *c)
				}
			}
		}
	}
}
