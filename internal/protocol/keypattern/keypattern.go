// Package keypattern matches a key against many patterns at once. In a pattern, a segment * stands
// for any one segment, and a last segment > for one or more. Slashes separate segments.
package keypattern

import (
	"slices"
	"sort"
	"strings"
)

// Set is an immutable set of patterns.
type Set struct{ sorted []string }

// NewSet takes ownership of patterns.
func NewSet(patterns []string) *Set {
	slices.Sort(patterns)
	return &Set{patterns}
}

// Len returns the number of patterns, including duplicates.
func (s *Set) Len() int { return len(s.sorted) }

// Match reports whether any pattern matches a key. It searches the sorted patterns like a trie, so
// it never visits those that differ from the key in an earlier segment.
func (s *Set) Match(key string) bool { return suffixes{s.sorted, 0}.match(key) }

// suffixes is a view of sorted patterns that skips their first common bytes, in which they are all equal.
type suffixes struct {
	patterns []string
	common   int
}

func (s suffixes) match(key string) bool {
	if len(s.patterns) == 0 {
		return false
	}
	if s.contains(">") {
		return true
	}
	slash := strings.IndexByte(key, '/')
	if slash < 0 {
		return s.contains(key) || s.contains("*")
	}
	segment, rest := key[:slash+1], key[slash+1:]
	return s.after(segment).match(rest) || (segment != "*/" && s.after("*/").match(rest))
}

func (s suffixes) search(text string) (at int, found bool) {
	return slices.BinarySearchFunc(s.patterns, text, func(p, text string) int { return strings.Compare(p[s.common:], text) })
}

func (s suffixes) contains(text string) bool {
	_, found := s.search(text)
	return found
}

// after selects the suffixes that start with prefix, and returns them without that prefix.
func (s suffixes) after(prefix string) suffixes {
	from, _ := s.search(prefix)
	rest := s.patterns[from:]
	n := sort.Search(len(rest), func(i int) bool { return !strings.HasPrefix(rest[i][s.common:], prefix) })
	return suffixes{rest[:n], s.common + len(prefix)}
}
