package cli

import (
	"context"
	"iter"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

// selection is a KEY or PREFIX argument, for the message that it matches nothing.
type selection struct {
	suggest.Selection
	needsFlag bool // the command takes a prefix only with --prefix
}

// selectionOf is for commands where a KEY that ends with / is a prefix, as in spanOf.
func selectionOf(key string, prefix bool) selection {
	return selection{Selection: suggest.Selection{Key: key, Prefix: prefix || strings.HasSuffix(key, "/")}}
}

// flagSelection is for commands where only --prefix makes KEY a prefix.
func flagSelection(key string, prefix bool) selection {
	return selection{suggest.Selection{Key: key, Prefix: prefix}, true}
}

// localKeys matches without a quorum, for commands that only read.
func localKeys(c *client.Client) suggest.Matcher { return suggest.Keys(c, client.Serializable()) }

func (s selection) noMatch() string {
	if s.Prefix {
		return "nothing matches the prefix " + keyText(s.Key)
	}
	return "nothing matches the key " + keyText(s.Key)
}

// hint names a similar argument that matches, as the end of a message; "" if there is none.
func (s selection) hint(ctx context.Context, matches suggest.Matcher) string {
	other, found := suggest.Alternative(ctx, s.Selection, matches)
	form := shell.Join(other.Key)
	switch {
	case !found:
		return ""
	case other.Prefix && (s.needsFlag || !s.Prefix && !strings.HasSuffix(other.Key, "/")):
		form = "--prefix " + form
	case !other.Prefix && s.Prefix:
		form = "the single key " + form
	}
	return ": did you mean " + form + "?"
}

// report prints that the selection matches nothing, and returns whether a similar one does.
func (s selection) report(ctx context.Context, to *session, matches suggest.Matcher) (similar bool) {
	hint := s.hint(ctx, matches)
	to.logf("%s%s", s.noMatch(), hint)
	return hint != ""
}

// isEmpty reports whether the selection is known to match nothing.
func (s selection) isEmpty(ctx context.Context, matches suggest.Matcher) bool {
	found, err := matches(ctx, s.Selection)
	return !found && err == nil
}

// reportIfEmpty is report for a command that cannot tell from its result what has matched.
func (s selection) reportIfEmpty(ctx context.Context, to *session, matches suggest.Matcher) (similar bool) {
	return s.isEmpty(ctx, matches) && s.report(ctx, to, matches)
}

// reportNoKeys is for commands that list a prefix.
func reportNoKeys(ctx context.Context, s *session, prefix string) {
	if prefix != "" {
		selectionOf(prefix, true).report(ctx, s, localKeys(s.client))
	}
}

// reportingNone calls reportNoKeys if the list of a prefix is empty.
func reportingNone(ctx context.Context, s *session, prefix string, list iter.Seq2[client.KeyValue, error]) iter.Seq2[client.KeyValue, error] {
	return func(yield func(client.KeyValue, error) bool) {
		empty := true
		for kv, err := range list {
			empty = false
			if !yield(kv, err) {
				return
			}
		}
		if empty {
			reportNoKeys(ctx, s, prefix)
		}
	}
}
