package input

import "strings"

// This file suggests corrections for mistyped names. It is for messages: no program acts on a
// suggestion.

// NearestName returns the element of names that the user most likely meant by name, or "". It ignores leading dashes, and allows one
// edit, or one edit for every four bytes. If no element is that close, it looks for elements that begin with name, or with which
// name begins. It returns such an element if there is exactly one.
func NearestName(name string, names []string) string {
	typed := strings.TrimLeft(name, "-")
	best, found := max(1, len(typed)/4), ""
	var related []string
	for _, n := range names {
		bare := strings.TrimLeft(n, "-")
		if d := editDistance(typed, bare); d <= best && (found == "" || d < best) {
			best, found = d, n
		}
		if min(len(typed), len(bare)) >= 3 && (strings.HasPrefix(bare, typed) || strings.HasPrefix(typed, bare)) {
			related = append(related, n)
		}
	}
	if found == "" && len(related) == 1 {
		return related[0]
	}
	return found
}

// OneEditApart reports whether two names differ by one typing mistake.
func OneEditApart(a, b string) bool {
	return max(len(a)-len(b), len(b)-len(a)) <= 1 && editDistance(a, b) == 1
}

// editDistance returns the edit distance of two strings: the number of bytes to insert, delete, replace or swap with their neighbour.
func editDistance(a, b string) int {
	before, row := []int(nil), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		next := make([]int, len(b)+1)
		next[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			next[j] = min(row[j]+1, next[j-1]+1, row[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				next[j] = min(next[j], before[j-2]+1)
			}
		}
		before, row = row, next
	}
	return row[len(b)]
}
