package admincmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// quotaPollEvery is how often quota set asks whether the existing keys have been counted.
const quotaPollEvery = 250 * time.Millisecond

// QuotaCommand returns kvorum quota.
func QuotaCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	var limit client.QuotaAmounts
	fs.Int64Var(&limit.Bytes, "bytes", 0, "set: limit the keys and values, live and retained, to `SIZE`, such as 1GiB")
	fs.Int64Var(&limit.Keys, "keys", 0, "set: limit the live keys to `N`")
	fs.Int64Var(&limit.HistoryBytes, "history-bytes", 0, "set: limit the replaced and deleted values that await compaction to `SIZE`")
	guard := subcommand.NewPrefixGuard("quota set", fs)
	return subcommand.WithVerbs(&subcommand.Command{Name: "quota", Args: "[PREFIX]", Summary: "limit what the keys under a prefix may take", Flags: fs,
		Example: "kvorum quota set /team-a/ --bytes 1GiB --keys 100000 --history-bytes 4GiB"},
		"Where quotas overlap, all apply. A write past one fails with quota_exceeded; deletes always work. Changing quotas\n"+
			"needs the role root.\n\n"+subcommand.PrefixHelp,
		subcommand.Verb{Name: "set", Args: "PREFIX", Flags: "bytes keys history-bytes any-prefix", Summary: "set the given limits, or with 0 remove them, and print the usage",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				if err := guard.Check(s, args, 0); err != nil {
					return err
				}
				return setQuota(ctx, s, fs, args[0], limit)
			}},
		subcommand.Verb{Name: "list", Summary: "print the quotas of the keys that you may use, with their usage", Run: subcommand.Connected(listQuotas)},
		subcommand.Verb{Name: "remove", Args: "PREFIX", Summary: "remove the quota of a prefix", Run: subcommand.Connected(removeQuota)})
}

func setQuota(ctx context.Context, s *subcommand.Session, fs *pflag.FlagSet, prefix string, limit client.QuotaAmounts) error {
	if !fs.Changed("bytes") && !fs.Changed("keys") && !fs.Changed("history-bytes") {
		return subcommand.Usagef("no limit is given: usage: kvorum quota set PREFIX [--bytes SIZE] [--keys N] [--history-bytes SIZE]")
	} else if min(limit.Bytes, limit.Keys, limit.HistoryBytes) < 0 {
		return subcommand.Usagef("a limit must not be negative; 0 removes it")
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	old, _, err := findQuota(ctx, c, prefix)
	if err != nil {
		return err
	}
	given := func(flag string, value, old int64) int64 {
		if fs.Changed(flag) {
			return value
		}
		return old
	}
	limit = client.QuotaAmounts{
		Bytes: given("bytes", limit.Bytes, old.Limit.Bytes), Keys: given("keys", limit.Keys, old.Limit.Keys),
		HistoryBytes: given("history-bytes", limit.HistoryBytes, old.Limit.HistoryBytes),
	}
	if limit == (client.QuotaAmounts{}) {
		return subcommand.Usagef("the quota would have no limit: 0 means none, and kvorum quota remove removes a quota")
	}
	s.Warn(input.KeyWarning(prefix))
	q, err := c.SetQuota(ctx, prefix, limit)
	if err != nil {
		return err
	}
	if q.Counting {
		s.Logf("the quota is set; counting the existing keys, which continues if you interrupt this command")
		if q, err = awaitCount(ctx, c, q); err != nil {
			return fmt.Errorf("the quota is set, but its usage is not known yet: %w", err)
		}
	}
	if q.Exceeded() {
		s.Logf("warning: the prefix %s already exceeds this quota: writes that add to its usage are refused", subcommand.KeyText(prefix))
	}
	return printQuotas(s, q)
}

// awaitCount returns a quota once its keys are counted.
func awaitCount(ctx context.Context, c *client.Client, q client.Quota) (client.Quota, error) {
	for q.Counting {
		wait.Sleep(ctx, quotaPollEvery)
		now, found, err := findQuota(ctx, c, q.Prefix)
		if err != nil {
			return q, err
		} else if !found {
			return q, fmt.Errorf("the quota of %s has been removed", subcommand.KeyText(q.Prefix))
		}
		q = now
	}
	return q, nil
}

// findQuota returns the quota of a prefix. It ignores the quotas that come from a KeyValue bucket's settings.
func findQuota(ctx context.Context, c *client.Client, prefix string) (q client.Quota, found bool, err error) {
	all, err := c.Quotas(ctx)
	if i := slices.IndexFunc(all, func(q client.Quota) bool { return q.Prefix == prefix && !q.Bucket }); i >= 0 {
		return all[i], true, nil
	}
	return q, false, err
}

func listQuotas(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	all, err := c.Quotas(ctx)
	if err != nil {
		return err
	}
	return printQuotas(s, all...)
}

func removeQuota(ctx context.Context, _ *subcommand.Session, c *client.Client, args []string) error {
	return c.RemoveQuota(ctx, args[0])
}

func printQuotas(s *subcommand.Session, quotas ...client.Quota) error {
	bytes := func(n int64) string { return subcommand.Size(uint64(n)) }
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	var messages []*kvpb.Quota
	var rows []string
	for _, q := range quotas {
		source, state := "quota", "ok"
		if q.Bucket {
			source = "bucket"
		}
		if q.Exceeded() {
			state = "exceeded"
		} else if q.Counting {
			state = "counting"
		}
		if q.Hidden {
			state = "hidden"
		}
		messages = append(messages, q.Proto())
		usage := strings.Join(admin.QuotaUsage(q, bytes, count), "\t")
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s", subcommand.KeyText(q.Prefix), usage, source, state))
	}
	return subcommand.PrintAll(s, messages, "PREFIX\tBYTES\tKEYS\tHISTORY\tSOURCE\tSTATE", rows)
}
