// Package prefixrule refuses prefixes that probably select other keys than the user means. The command line and the console apply
// it to every prefix that they delete, rewrite, grant or limit. It reads nothing, so it also holds for keys that are created later.
package prefixrule

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/input/userinput"
)

// separators are the characters that separate the names in a key.
const separators = "/-_.:"

// Error says why a prefix is refused. The caller adds how to use Suggestion, and how to have the prefix taken literally.
type Error struct {
	Reason string
	// Suggestion is the prefix that was probably meant. It passes the check, or is empty if there is none.
	Suggestion string
}

func (e *Error) Error() string { return e.Reason }

// Check returns an *Error unless the prefix contains a name, ends with a separator, and has no wildcard. An empty variable turns
// "$APP/" into a prefix without a name, and /app also selects /apple.
func Check(prefix string) error {
	if err := checkWildcard(prefix, suggestion); err != nil {
		return err
	}
	if err := CheckName(prefix); err != nil || endsWithSeparator(prefix) {
		return err
	}
	return &Error{fmt.Sprintf("the prefix %q does not end with one of %s, so it also selects keys such as %q", prefix, separators, prefix+"2/x"), suggestion(prefix)}
}

// CheckHarmless is Check without the rule about the separator. It is for a change that takes nothing from the keys that it selects
// by mistake, such as a retention rule.
func CheckHarmless(prefix string) error {
	return cmp.Or(checkWildcard(prefix, func(meant string) string {
		if suggestion(meant) == "" {
			return ""
		}
		return meant // with a separator added, it would miss the key of that name
	}), CheckName(prefix))
}

// checkWildcard refuses a wildcard. suggest returns the Suggestion for the text before it.
func checkWildcard(prefix string, suggest func(meant string) string) error {
	meant, wildcard := userinput.BeforeWildcard(prefix)
	if wildcard == "" {
		return nil
	}
	refusal := &Error{Reason: fmt.Sprintf("%s is not a wildcard in the prefix %q", wildcard, prefix)}
	if !strings.Contains(strings.TrimRight(prefix, "*>"), wildcard) { // otherwise meant selects more than the pattern
		refusal.Suggestion = suggest(meant)
	}
	return refusal
}

// CheckName returns an *Error unless the prefix contains a name.
func CheckName(prefix string) error {
	switch {
	case prefix == "":
		return &Error{Reason: "the empty prefix selects all keys"}
	case !hasName(prefix):
		return &Error{Reason: fmt.Sprintf("the prefix %q contains no name, so it can select all keys", prefix)}
	}
	return nil
}

func hasName(prefix string) bool { return strings.Trim(prefix, separators) != "" }

func endsWithSeparator(prefix string) bool { return strings.TrimRight(prefix, separators) != prefix }

func suggestion(prefix string) string {
	prefix = strings.TrimSpace(prefix)
	if !endsWithSeparator(prefix) {
		prefix += "/"
	}
	if _, wildcard := userinput.BeforeWildcard(prefix); wildcard != "" || !hasName(prefix) {
		return ""
	}
	return prefix
}
