package userinput

import (
	"fmt"
	"strings"
	"unicode"
)

// Every name and key that these functions warn of is valid, and may be meant as it is. So callers
// must not refuse or correct it: the command line prints the warning, and the console asks.

// NameWarning returns a warning if the name of a user, role or key has characters that a reader
// does not see. Otherwise it returns "".
func NameWarning(name string) string {
	invisible := func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsControl(r) }
	switch {
	case strings.TrimLeftFunc(name, unicode.IsSpace) != name:
		return fmt.Sprintf("%q begins with white space, which is part of the name", name)
	case strings.TrimRightFunc(name, unicode.IsSpace) != name:
		return fmt.Sprintf("%q ends with white space, which is part of the name", name)
	case strings.ContainsFunc(name, invisible):
		return fmt.Sprintf("%q has an invisible character, which is part of the name", name)
	}
	return ""
}

// SelectionWarning is NameWarning for a key or prefix that selects keys. It also warns of the
// wildcards of shells and NATS, which select only keys that contain those very characters.
func SelectionWarning(key string) string {
	before, _, found := strings.Cut(key, "*")
	wildcard := "*"
	if !found && strings.HasSuffix(key, "/>") {
		before, wildcard, found = strings.TrimSuffix(key, ">"), ">", true
	}
	if found {
		return fmt.Sprintf("%s is not a wildcard in %q: the prefix %q selects all keys that begin with it", wildcard, key, before)
	}
	return NameWarning(key)
}
