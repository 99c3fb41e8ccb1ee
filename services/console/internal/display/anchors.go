package display

import (
	"slices"
	"sort"
)

// edits returns, for each line of a, its index in b, or -1 if the line was removed or changed.
//
// This is a patience diff. It first matches anchor lines, which occur exactly once on each side (see anchors). It then matches
// the equal lines directly after and before each anchor. For example, if a has the lines [x } y] and b has [x } z y], the anchors
// are x, } and y, and the result is [0 1 3].
func edits(a, b []string) []int {
	stay := make([]int, len(a))
	for i := range stay {
		stay[i] = -1
	}
	i, j := 0, 0 // the lines before a[i] and b[j] are decided
	for _, anchor := range append(anchors(a, b), [2]int{len(a), len(b)}) {
		for i < anchor[0] && j < anchor[1] && a[i] == b[j] {
			stay[i] = j
			i, j = i+1, j+1
		}
		x, y := anchor[0], anchor[1]
		for x > i && y > j && a[x-1] == b[y-1] {
			x, y = x-1, y-1
			stay[x] = y
		}
		i, j = anchor[0], anchor[1]
	}
	return stay
}

// anchors returns the indexes in a and b of lines that occur exactly once on each side. Of those, it
// returns the longest sequence that is in the same order on both sides.
func anchors(a, b []string) (longest [][2]int) {
	type places struct{ inA, inB, a, b int }
	lines := map[string]*places{}
	for i, s := range a {
		if lines[s] == nil {
			lines[s] = &places{}
		}
		lines[s].inA++
		lines[s].a = i
	}
	for j, s := range b {
		if p := lines[s]; p != nil {
			p.inB++
			p.b = j
		}
	}
	// Find the longest increasing subsequence. ends[n] is the last pair of the subsequence of n+1 pairs that ends earliest in b,
	// and each pair links to its predecessor.
	type link struct {
		pair   [2]int
		before *link
	}
	var ends []*link
	for i, s := range a {
		p := lines[s]
		if p.inA != 1 || p.inB != 1 {
			continue
		}
		n := sort.Search(len(ends), func(n int) bool { return ends[n].pair[1] >= p.b })
		one := &link{pair: [2]int{i, p.b}}
		if n > 0 {
			one.before = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, nil)
		}
		ends[n] = one
	}
	if len(ends) > 0 {
		for l := ends[len(ends)-1]; l != nil; l = l.before {
			longest = append(longest, l.pair)
		}
	}
	slices.Reverse(longest)
	return longest
}
