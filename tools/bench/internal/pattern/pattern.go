// Package pattern matches the names of rows against the patterns of --rows. The syntax is that
// of path.Match, except that a * also matches slashes.
package pattern

import (
	"path"
	"slices"
	"strings"
)

func MatchesAny(patterns []string, row string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return Matches(p, row) })
}

// Matches reports whether the name of a row matches a pattern.
func Matches(pattern, row string) bool {
	ok, _ := path.Match(flat(pattern), flat(row))
	return ok
}

func flat(name string) string { return strings.ReplaceAll(name, "/", ":") }

// Check returns an error if the pattern is malformed.
func Check(pattern string) error {
	_, err := path.Match(flat(pattern), "")
	return err
}
