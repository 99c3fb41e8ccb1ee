package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/input/moment"
	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

// RetainCommand returns kvorum retain.
func RetainCommand() *command.Command {
	fs := command.FlagSet()
	versions := fs.Int64("versions", 0, "keep the last `N` versions of each key, including the current one and deletes")
	age := fs.String("for", "", "with --versions: keep a version at most `DURATION` after it was replaced, such as 30d")
	remove := fs.Bool("remove", false, "remove the rule of PREFIX, and the versions that only it keeps")
	purge := fs.Bool("purge", false, "remove the earlier versions of one key, or of a prefix that ends with /")
	compact := fs.Bool("compact", false, "with --purge: also compact the history of all keys, if it still has such versions")
	return &command.Command{
		Name: "retain", Args: "[PREFIX]", Summary: "keep earlier versions of keys beyond compaction", Most: 1, Flags: fs,
		Example: "kvorum retain /app/ --versions 20 --for 90d\n" +
			"kvorum retain /app/password --purge --compact",
		Details: "Without flags, lists the rules, or those that overlap PREFIX. PREFIX is matched byte by byte. Where rules overlap,\n" +
			"a version is kept while any of them keeps it. Changing rules and purging need the role root.",
		Run: func(ctx context.Context, s *command.Session, args []string) error {
			set := fs.Changed("versions")
			maxAge, err := maxAgeOf(*age, fs.Changed("for"))
			switch {
			case err != nil:
				return err
			case (set && (*remove || *purge)) || (*remove && *purge):
				return command.Usagef("--versions, --remove and --purge are mutually exclusive")
			case set && (*versions < 1 || *versions > api.MaxRetainedVersions):
				return command.Usagef("--versions %d: want 1 to %d; --remove removes a rule", *versions, api.MaxRetainedVersions)
			case maxAge > 0 && !set:
				return command.Usagef("--for requires --versions")
			case *compact && !*purge:
				return command.Usagef("--compact requires --purge")
			case len(args) == 0 && (set || *remove || *purge):
				return command.Usagef("PREFIX is missing: usage: kvorum retain PREFIX --versions N")
			}
			prefix := strings.Join(args, "")
			c, err := s.Connect(ctx)
			switch {
			case err != nil:
			case *purge:
				return purgeVersions(ctx, s, c, command.SelectionOf(args[0], false), *compact)
			case *remove:
				return removeRule(ctx, c, prefix)
			case set:
				s.Warn(userinput.SelectionWarning(prefix))
				err = c.Retain(ctx, prefix, *versions, maxAge)
			}
			if err != nil {
				return err
			}
			return printRules(ctx, s, c, prefix)
		},
	}
}

func maxAgeOf(text string, given bool) (time.Duration, error) {
	if !given {
		return 0, nil
	}
	d, err := moment.ParseDuration(text)
	switch {
	case err != nil:
		return 0, command.Usagef("--for %v", err)
	case d <= 0 || d%time.Millisecond != 0:
		return 0, command.Usagef("--for %s: want more than 0, in whole milliseconds", text)
	}
	return d, nil
}

// removeRule removes the retention rule of a prefix. If there is no such rule, its error suggests a similar prefix that has one.
func removeRule(ctx context.Context, c *client.Client, prefix string) error {
	err := c.RemoveRetention(ctx, prefix)
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	rules, failed := c.RetentionRules(ctx)
	return fmt.Errorf("%w%s", err, command.SelectionOf(prefix, true).Hint(ctx, func(_ context.Context, s suggest.Selection) (bool, error) {
		return slices.ContainsFunc(rules, func(r client.RetentionRule) bool { return r.Prefix == s.Key }), failed
	}))
}

// printRules prints the retention rules that overlap a prefix.
func printRules(ctx context.Context, s *command.Session, c *client.Client, prefix string) error {
	rules, err := c.RetentionRules(ctx)
	if err != nil {
		return err
	}
	var messages []*kvpb.RetentionRule
	var rows []string
	for _, r := range rules {
		if !strings.HasPrefix(r.Prefix, prefix) && !strings.HasPrefix(prefix, r.Prefix) {
			continue
		}
		messages = append(messages, r.Proto())
		age, source := "-", "rule"
		if r.For > 0 {
			age = moment.FormatDuration(r.For)
		}
		if r.Bucket {
			source = "bucket"
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%d\t%d\t%s\t%s", command.KeyText(r.Prefix), r.Versions, age, r.Revision, r.Retained, command.Size(uint64(r.RetainedBytes)), source))
	}
	if len(rows) == 0 && prefix != "" {
		s.Logf("no rule overlaps the prefix %s", command.KeyText(prefix))
	}
	return command.PrintAll(s, messages, "PREFIX\tVERSIONS\tFOR\tSINCE\tRETAINED\tSIZE\tSOURCE", rows)
}

// purgeVersions removes the earlier versions that retention rules keep, and prints a notice if the uncompacted history still has
// them.
func purgeVersions(ctx context.Context, s *command.Session, c *client.Client, what command.Selection, compact bool) error {
	res, err := c.Purge(ctx, what.Span())
	if err != nil {
		return err
	}
	var mistaken error
	if res.Purged == 0 && what.ReportIfEmpty(ctx, s, suggest.Versions(c)) {
		mistaken, res.CompactTo = command.ErrNo, 0 // a mistyped key must not compact the history of all keys
	}
	if res.CompactTo != 0 && compact {
		if _, err := c.Compact(ctx, res.CompactTo, true); err != nil && !errors.Is(err, client.ErrCompacted) {
			return fmt.Errorf("%d retained versions were purged, but the compaction to revision %d failed: %w", res.Purged, res.CompactTo, err)
		}
		res.CompactTo = 0
	}
	if res.CompactTo != 0 {
		s.Logf("earlier values stay readable until the history is compacted: %s does that now, for all keys", command.Line(s, "compact", fmt.Sprint(res.CompactTo)))
	}
	return cmp.Or(s.Print(&kvpb.PurgeResponse{Revision: res.Revision, Purged: res.Purged, CompactTo: res.CompactTo}, fmt.Sprint(res.Purged)), mistaken)
}
