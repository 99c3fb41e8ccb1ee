package keycmd

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ListCommand returns kvorum list.
func ListCommand() *subcommand.Command {
	var reads subcommand.ReadFlags
	fs := subcommand.FlagSet()
	limit := fs.Int64("limit", 0, "print at most `N` keys")
	keys := fs.Bool("keys", false, "print only the keys, one per line")
	count := fs.Bool("count", false, "print only the number of keys")
	folders := fs.Bool("folders", false, "list one level: print each folder below PREFIX instead of its keys")
	reads.Add(fs)
	return &subcommand.Command{
		Name: "list", Alias: "ls", Args: "[PREFIX]", Summary: "list keys by prefix", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum list /db/\n" +
			"kvorum list --folders /\n" +
			"kvorum list --count",
		Details: "All keys are read at one revision. PREFIX is matched byte by byte: /db also matches /dbx, and /db/ does not.\n\n" + subcommand.TimeHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) (err error) {
			defer func() { err = subcommand.ExplainCompacted(fs, err) }()
			s.Alone = reads.NeedsNoLeader()
			opts, err := reads.Options()
			switch {
			case err != nil:
				return err
			case *limit < 0:
				return subcommand.Usagef("--limit %d: want 0 or more", *limit)
			case *folders && (*count || fs.Changed("at")):
				return subcommand.Usagef("--folders cannot be used with --count or --at")
			case *folders:
				opts = append(opts, client.Folders())
			}
			if *limit > 0 && !*count {
				opts = append(opts, client.Limit(*limit))
			}
			prefix := strings.Join(args, "")
			span := client.Prefix(prefix)
			at, err := reads.Moment(s, fs)
			if err != nil {
				return err
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			switch {
			case *count:
				n, err := subcommand.CountAt(ctx, c, span, at, opts)
				if err == nil && n == 0 {
					subcommand.ReportNoKeys(ctx, s, prefix)
				}
				if err == nil {
					_, err = fmt.Fprintln(s.Out, n)
				}
				return err
			case *keys:
				return printKeys(s, subcommand.ReportingNone(ctx, s, prefix, subcommand.ListAt(ctx, c, span, at, append(opts, client.KeysOnly()))), *limit)
			}
			return s.PrintList(subcommand.ReportingNone(ctx, s, prefix, subcommand.ListAt(ctx, c, span, at, opts)), *limit)
		},
	}
}

func printKeys(s *subcommand.Session, list iter.Seq2[client.KeyValue, error], limit int64) error {
	return subcommand.Each(list, limit, func(kv client.KeyValue) error {
		return s.Print(kv.Proto(), subcommand.KeyText(kv.Key))
	})
}
