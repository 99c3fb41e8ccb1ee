package admin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
)

// prefixSeparators are the characters that separate the names in a key.
const prefixSeparators = "/-_.:"

// PrefixError says why a prefix is refused. The caller adds how to use Suggestion, and how to have the prefix taken literally.
type PrefixError struct {
	Reason string
	// Suggestion is the prefix that was probably meant. It passes the check, or is empty if there is none.
	Suggestion string
}

func (e *PrefixError) Error() string { return e.Reason }

// CheckPrefix returns a *PrefixError unless the prefix contains a name, ends with a separator, and has no wildcard. An empty
// variable turns "$APP/" into a prefix without a name, and /app also selects /apple.
func CheckPrefix(prefix string) error {
	if err := checkWildcard(prefix, suggestedPrefix); err != nil {
		return err
	}
	if err := CheckPrefixName(prefix); err != nil || endsWithSeparator(prefix) {
		return err
	}
	return &PrefixError{fmt.Sprintf("the prefix %q does not end with one of %s, so it also selects keys such as %q", prefix, prefixSeparators, prefix+"2/x"), suggestedPrefix(prefix)}
}

// CheckHarmlessPrefix is CheckPrefix without the rule about the separator. It is for a change that takes nothing from the keys that
// it selects by mistake, such as a retention rule.
func CheckHarmlessPrefix(prefix string) error {
	return cmp.Or(checkWildcard(prefix, func(meant string) string {
		if suggestedPrefix(meant) == "" {
			return ""
		}
		return meant // with a separator added, it would miss the key of that name
	}), CheckPrefixName(prefix))
}

// checkWildcard refuses a wildcard. suggest returns the Suggestion for the text before it.
func checkWildcard(prefix string, suggest func(meant string) string) error {
	meant, wildcard := input.BeforeWildcard(prefix)
	if wildcard == "" {
		return nil
	}
	refusal := &PrefixError{Reason: fmt.Sprintf("%s is not a wildcard in the prefix %q", wildcard, prefix)}
	if !strings.Contains(strings.TrimRight(prefix, "*>"), wildcard) { // otherwise meant selects more than the pattern
		refusal.Suggestion = suggest(meant)
	}
	return refusal
}

// CheckPrefixName returns a *PrefixError unless the prefix contains a name.
func CheckPrefixName(prefix string) error {
	switch {
	case prefix == "":
		return &PrefixError{Reason: "the empty prefix selects all keys"}
	case !hasName(prefix):
		return &PrefixError{Reason: fmt.Sprintf("the prefix %q contains no name, so it can select all keys", prefix)}
	}
	return nil
}

func hasName(prefix string) bool { return strings.Trim(prefix, prefixSeparators) != "" }

func endsWithSeparator(prefix string) bool {
	return strings.TrimRight(prefix, prefixSeparators) != prefix
}

func suggestedPrefix(prefix string) string {
	prefix = strings.TrimSpace(prefix)
	if !endsWithSeparator(prefix) {
		prefix += "/"
	}
	if _, wildcard := input.BeforeWildcard(prefix); wildcard != "" || !hasName(prefix) {
		return ""
	}
	return prefix
}
