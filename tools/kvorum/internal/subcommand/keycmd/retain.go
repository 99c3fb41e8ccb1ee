package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// RetainCommand returns kvorum retain.
func RetainCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	versions := fs.Int64("versions", 0, "keep the last `N` versions of each key, including the current one and deletes")
	age := fs.String("for", "", "with --versions: keep a version at most `DURATION` after it was replaced, such as 30d")
	remove := fs.Bool("remove", false, "remove the rule of PREFIX, and the versions that only it keeps")
	purging := fs.Bool("purge", false, "remove the earlier versions of one key, or of a prefix that ends with /")
	compact := fs.Bool("compact", false, "with --purge: compact the history of all keys, as far as it still has such versions")
	guard := subcommand.NewPrefixGuard("retain", fs)
	return &subcommand.Command{
		Name: "retain", Args: "[PREFIX]", Summary: "keep earlier versions of keys beyond compaction", Most: 1, Flags: fs,
		Example: "kvorum retain /app/ --versions 20 --for 90d\n" +
			"kvorum retain /app/password --purge",
		Details: "Without flags, lists the rules, or those that overlap PREFIX. Where rules overlap, a version is kept while any of\n" +
			"them keeps it. Changing rules and purging need the role root.\n\n" +
			"Within a minute of a purge, the earlier values cannot be read, and with --compact at once. Before cluster version 11,\n" +
			"a purge needs --compact if the history still has such a value, and otherwise fails and changes nothing.\n\n" +
			"PREFIX must contain a name and no wildcard, unless you add --any-prefix. A rule for /app/config covers that key, and\n" +
			"all others that begin with it.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			set := fs.Changed("versions")
			maxAge, err := maxAgeOf(*age, fs.Changed("for"))
			switch {
			case err != nil:
				return err
			case (set && (*remove || *purging)) || (*remove && *purging):
				return subcommand.Usagef("--versions, --remove and --purge are mutually exclusive")
			case set && (*versions < 1 || *versions > api.MaxRetainedVersions):
				return subcommand.Usagef("--versions %d: want 1 to %d; --remove removes a rule", *versions, api.MaxRetainedVersions)
			case maxAge > 0 && !set:
				return subcommand.Usagef("--for requires --versions")
			case *compact && !*purging:
				return subcommand.Usagef("--compact requires --purge")
			case len(args) == 0 && (set || *remove || *purging):
				return subcommand.Usagef("PREFIX is missing: usage: kvorum retain PREFIX --versions N")
			case *purging && args[0] == "":
				return subcommand.Usagef("PREFIX is empty")
			}
			prefix := strings.Join(args, "")
			if set || (*purging && strings.HasSuffix(prefix, "/")) { // the prefix of a purge has its separator
				if err := guard.CheckHarmless(s, args, 0); err != nil {
					return err
				}
			}
			c, err := s.Connect(ctx)
			switch {
			case err != nil:
			case *purging:
				err = purgeVersions(ctx, s, c, subcommand.SelectionOf(prefix, false), *compact)
				if errors.Is(err, admin.ErrNeedsCompaction) {
					err = fmt.Errorf("%w: use %s", err, subcommand.LineWithFlags(s, "retain", fs, args, "--compact"))
				}
				return err
			case *remove:
				return removeRule(ctx, c, prefix)
			case set:
				s.Warn(input.KeyWarning(prefix))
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
	d, err := input.ParseDuration(text)
	switch {
	case err != nil:
		return 0, subcommand.Usagef("--for %v", err)
	case d <= 0 || d%time.Millisecond != 0:
		return 0, subcommand.Usagef("--for %s: want more than 0, in whole milliseconds", text)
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
	return fmt.Errorf("%w%s", err, subcommand.SelectionOf(prefix, true).Hint(ctx, func(_ context.Context, s subcommand.KeyOrPrefix) (bool, error) {
		return slices.ContainsFunc(rules, func(r client.RetentionRule) bool { return r.Prefix == s.Key }), failed
	}))
}

// printRules prints the retention rules that overlap a prefix.
func printRules(ctx context.Context, s *subcommand.Session, c *client.Client, prefix string) error {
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
			age = input.FormatDuration(r.For)
		}
		if r.Bucket {
			source = "bucket"
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%d\t%d\t%s\t%s", subcommand.KeyText(r.Prefix), r.Versions, age, r.Revision, r.Retained, subcommand.Size(uint64(r.RetainedBytes)), source))
	}
	if len(rows) == 0 && prefix != "" {
		s.Logf("no rule overlaps the prefix %s", subcommand.KeyText(prefix))
	}
	return subcommand.PrintAll(s, messages, "PREFIX\tVERSIONS\tFOR\tSINCE\tRETAINED\tSIZE\tSOURCE", rows)
}

// purgeVersions makes the earlier values of keys unreadable, and prints how many retained versions it has removed.
func purgeVersions(ctx context.Context, s *subcommand.Session, c *client.Client, what subcommand.Selection, compact bool) error {
	plan, err := admin.PreparePurge(ctx, c, what.Span())
	if err != nil {
		return err
	}
	res, err := plan.Commit(ctx, c, compact)
	if err != nil {
		return err
	}
	if res.CompactTo != 0 {
		s.Logf("the history returns the earlier values for up to a minute")
	}
	var mistaken error
	if res.Purged == 0 && plan.Last == (api.Position{}) && (what.Report(ctx, s, subcommand.VersionMatcher(c)) || compact) {
		mistaken = subcommand.ErrNo
	}
	return cmp.Or(s.Print(&kvpb.PurgeResponse{Revision: res.Revision, Purged: res.Purged}, fmt.Sprint(res.Purged)), mistaken)
}
