package treap

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Every version keeps matching the Go map that it was made with, and so do the differences.
func TestAgainstMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	versions, models := []Map[string]{{}}, []map[string]*string{{}}
	for i := range 1000 {
		key, model := fmt.Sprint(r.IntN(60)), maps.Clone(models[i])
		model[key] = &key
		if r.IntN(3) == 0 {
			delete(model, key)
		}
		versions, models = append(versions, versions[i].Set(key, model[key])), append(models, model)
	}
	for i, m := range versions {
		j, from := r.IntN(len(versions)), fmt.Sprint(r.IntN(60))
		both := maps.Clone(models[i])
		maps.Copy(both, models[j])
		var tail []*string
		var want, got [][2]*string
		for _, key := range slices.Sorted(maps.Keys(both)) {
			a, b := models[i][key], models[j][key]
			if m.Get(key) != a {
				t.Fatalf("version %d: wrong value of %s", i, key)
			}
			if a != nil && key >= from {
				tail = append(tail, a)
			}
			if a != b {
				want = append(want, [2]*string{a, b})
			}
		}
		for a, b := range Diff(m, versions[j]) {
			got = append(got, [2]*string{a, b})
		}
		if m.Len() != len(models[i]) || !slices.Equal(slices.Collect(m.From(from)), tail) || !slices.Equal(got, want) {
			t.Fatalf("version %d: wrong length, keys from %s, or differences to version %d", i, from, j)
		}
	}
}

func TestChangeSharesNodes(t *testing.T) {
	var m Map[int]
	for i := range 10_000 {
		m = m.Set(fmt.Sprintf("%05d", i), &i)
	}
	if n := testing.AllocsPerRun(10, func() { m.Set("05000", new(int)) }); n > 300 {
		t.Errorf("a change among 10,000 keys allocates %v nodes", n)
	}
}
