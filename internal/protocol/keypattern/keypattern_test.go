package keypattern

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func matches(pattern, key []string) bool {
	if len(pattern) == 0 || len(key) == 0 {
		return len(pattern) == len(key)
	}
	return pattern[0] == ">" && len(pattern) == 1 || (pattern[0] == "*" || pattern[0] == key[0]) && matches(pattern[1:], key[1:])
}

func TestSameAsEachPatternAlone(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	path := func() string {
		segments := make([]string, 2+r.IntN(3))
		for i := range segments {
			segments[i] = []string{"a", "a.", "a0", "b", "", "*", ">", "*a"}[r.IntN(8)]
		}
		return strings.Join(segments, "/")
	}
	for range 20_000 {
		patterns, key := make([]string, r.IntN(30)), path()
		for i := range patterns {
			patterns[i] = path()
		}
		want := slices.ContainsFunc(patterns, func(p string) bool { return matches(strings.Split(p, "/"), strings.Split(key, "/")) })
		if got := NewSet(patterns).Match(key); got != want {
			t.Fatalf("%q match %q: %v", patterns, key, got)
		}
	}
}

// Trying each * both as a literal and as a wildcard would never finish.
func TestKeyOfWildcards(t *testing.T) {
	stars := strings.Repeat("/*", 200)
	if NewSet([]string{stars + "/a"}).Match(stars + "/b") {
		t.Fatal("the key matches")
	}
}

func BenchmarkMatch(b *testing.B) {
	for _, n := range []int{16, 4096} {
		patterns := make([]string, n)
		for i := range patterns {
			patterns[i] = fmt.Sprintf("/b/*/%d", i)
		}
		set := NewSet(patterns)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				set.Match("/b/a/none")
			}
		})
	}
}
