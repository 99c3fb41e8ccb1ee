package subcommand

import (
	"context"
	"iter"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// Selection is a KEY or PREFIX argument. Its methods build the message for an argument that matches no key.
type Selection struct {
	KeyOrPrefix
	needsFlag bool // the command takes a prefix only with --prefix
}

// SelectionOf returns the Selection for a command in which a KEY that ends with a slash is a prefix, as in SpanOf.
func SelectionOf(key string, prefix bool) Selection {
	return Selection{Key: key, Prefix: prefix || strings.HasSuffix(key, "/")}
}

// FlagSelection returns the Selection for a command in which only --prefix makes KEY a prefix.
func FlagSelection(key string, prefix bool) Selection {
	return Selection{KeyOrPrefix{Key: key, Prefix: prefix}, true}
}

// LocalKeys returns a Matcher that uses serializable reads, which need no quorum. It is for commands that only read.
func LocalKeys(c *client.Client) Matcher { return KeyMatcher(c, client.Serializable()) }

// NoMatch returns the message for a selection without keys.
func (s Selection) NoMatch() string {
	if s.Prefix {
		return "nothing matches the prefix " + KeyText(s.Key)
	}
	return "nothing matches the key " + KeyText(s.Key)
}

// Hint returns the end of a message that suggests a similar argument which does match, or "" if there is none.
func (s Selection) Hint(ctx context.Context, matches Matcher) string {
	other, found := suggestSelection(ctx, s.KeyOrPrefix, matches)
	form := shell.Join(other.Key)
	switch {
	case !found:
		return ""
	case other.Prefix && (s.needsFlag || (!s.Prefix && !strings.HasSuffix(other.Key, "/"))):
		form = "--prefix " + form
	case !other.Prefix && s.Prefix:
		form = "the single key " + form
	}
	return ": did you mean " + form + "?"
}

// Report prints that the selection matches nothing, and returns whether a similar selection matches something.
func (s Selection) Report(ctx context.Context, to *Session, matches Matcher) (similar bool) {
	hint := s.Hint(ctx, matches)
	to.Logf("%s%s", s.NoMatch(), hint)
	return hint != ""
}

// IsEmpty reports whether the selection is known to match nothing.
func (s Selection) IsEmpty(ctx context.Context, matches Matcher) bool {
	found, err := matches(ctx, s.KeyOrPrefix)
	return !found && err == nil
}

// ReportIfEmpty calls Report if the selection matches nothing. It is for commands whose result does not show what has matched.
func (s Selection) ReportIfEmpty(ctx context.Context, to *Session, matches Matcher) (similar bool) {
	return s.IsEmpty(ctx, matches) && s.Report(ctx, to, matches)
}

// ReportNoKeys prints that a prefix matches no key, unless the prefix is empty.
func ReportNoKeys(ctx context.Context, s *Session, prefix string) {
	if prefix != "" {
		SelectionOf(prefix, true).Report(ctx, s, LocalKeys(s.Client))
	}
}

// ReportingNone yields the elements of list, the keys under a prefix, and calls ReportNoKeys if there are none.
func ReportingNone(ctx context.Context, s *Session, prefix string, list iter.Seq2[client.KeyValue, error]) iter.Seq2[client.KeyValue, error] {
	return func(yield func(client.KeyValue, error) bool) {
		empty := true
		for kv, err := range list {
			empty = false
			if !yield(kv, err) {
				return
			}
		}
		if empty {
			ReportNoKeys(ctx, s, prefix)
		}
	}
}
