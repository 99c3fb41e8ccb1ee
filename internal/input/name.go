package input

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/kvorum/kvorum/libs/api/subject"
)

// The functions in this file warn of names and keys that are valid, and may be intended. So callers must not refuse or correct
// such a name or key: the command line prints the warning, and the console asks for confirmation.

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

// KeyWarning is like NameWarning, for a key. It also warns if the key looks like a NATS subject.
func KeyWarning(key string) string {
	if meant := keyOfSubject(key); meant != "" {
		return fmt.Sprintf("%q looks like a NATS subject, but is used as a key: the key of that subject is %q", key, meant)
	}
	return NameWarning(key)
}

// keyOfSubject decodes a text that has dots but no slashes as a subject, and returns its key. For any other text it returns "".
func keyOfSubject(text string) string {
	if !strings.Contains(text, ".") || strings.Contains(text, "/") {
		return ""
	}
	key, err := subject.Decode(operationPrefix.ReplaceAllString(text, ""))
	if err != nil {
		return ""
	}
	return string(key)
}

// operationPrefix matches the start of a subject up to its key, such as "kv.get.".
var operationPrefix = regexp.MustCompile(`^(kvwatch|kv\.(get|put|delete|list))\.`)

// SelectionWarning is like KeyWarning, for a key or prefix that selects keys. It also warns of the wildcards of shells and NATS,
// which have no special meaning in a key.
func SelectionWarning(key string) string {
	meant, wildcard := BeforeWildcard(key)
	switch {
	case wildcard == "":
		return KeyWarning(key)
	case !strings.HasPrefix(key, meant):
		return fmt.Sprintf("%q looks like a NATS subject, but is used as a key: the prefix %q selects the keys below that subject", key, meant)
	}
	return fmt.Sprintf("%s is not a wildcard in %q: the prefix %q selects all keys that begin with it", wildcard, key, meant)
}

// BeforeWildcard returns the first wildcard of a shell or of NATS in key, or "" if there is none, and the prefix that selects
// what the wildcard was meant to.
func BeforeWildcard(key string) (prefix, wildcard string) {
	if i := strings.IndexAny(key, "*>"); i > 0 && key[i-1] == '.' {
		// Replace the wildcard with "%", the subject token for an empty key segment, so that the decoded key ends with a slash.
		if meant := keyOfSubject(key[:i] + "%"); meant != "" {
			return meant, key[i : i+1]
		}
	}
	if before, _, found := strings.Cut(key, "*"); found {
		return before, "*"
	}
	if key == ">" || strings.HasSuffix(key, "/>") {
		return strings.TrimSuffix(key, ">"), ">"
	}
	return key, ""
}
