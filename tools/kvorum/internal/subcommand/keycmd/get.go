package keycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// GetCommand returns kvorum get.
func GetCommand() *subcommand.Command {
	var reads subcommand.ReadFlags
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "read all keys that begin with KEY, like list")
	raw := fs.Bool("raw", false, "print the value's exact bytes, without a newline")
	reads.Add(fs)
	return &subcommand.Command{
		Name: "get", Args: "KEY...", Summary: "read keys", Least: 1, Most: subcommand.MaxKeys, Flags: fs,
		Example: "kvorum get /db/primary\n" +
			"kvorum get --raw /app/config >config.json",
		Details: "Prints each value on a line, or with --output the key with its metadata. Several keys are read at one\n" +
			"revision. Exit code 3 if a key does not exist.\n\n" + subcommand.TimeHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) (err error) {
			defer func() { err = subcommand.ExplainCompacted(fs, err) }()
			s.Alone = reads.NeedsNoLeader()
			opts, err := reads.Options()
			switch {
			case err != nil:
				return err
			case *raw && (*prefix || s.Output != ""):
				return subcommand.Usagef("--raw cannot be used with --prefix or --output")
			case *prefix && len(args) > 1:
				return subcommand.Usagef("--prefix takes one KEY")
			}
			at, err := reads.Moment(s, fs)
			if err != nil {
				return err
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			if *prefix {
				return s.PrintList(subcommand.ReportingNone(ctx, s, args[0], subcommand.ListAt(ctx, c, client.Prefix(args[0]), at, opts)), 0)
			}
			if len(args) > 1 {
				return getMany(s, ctx, c, args, &reads, at, *raw)
			}
			var kv client.KeyValue
			if at == (client.Moment{}) {
				kv, err = c.Get(ctx, args[0], opts...)
			} else {
				kv, err = c.GetAt(ctx, args[0], at)
			}
			if errors.Is(err, client.ErrNotFound) {
				return fmt.Errorf("%w%s", err, subcommand.FlagSelection(args[0], false).Hint(ctx, subcommand.LocalKeys(c)))
			} else if err != nil {
				return err
			}
			return printKey(s, kv, *raw)
		},
	}
}

// getMany reads keys one after the other, as of one revision.
func getMany(s *subcommand.Session, ctx context.Context, c *client.Client, keys []string, reads *subcommand.ReadFlags, at client.Moment, raw bool) error {
	var failed error
	var rows []string
	for _, key := range keys {
		opts, err := reads.Options()
		if err != nil {
			return err
		}
		page, err := subcommand.KeyAt(ctx, c, key, at, opts)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", subcommand.KeyText(key), err)
		case len(page.KVs) == 0:
			fmt.Fprintf(s.Err, "kvorum: %s does not exist%s\n", subcommand.KeyText(key), subcommand.FlagSelection(key, false).Hint(ctx, subcommand.LocalKeys(c)))
			failed = subcommand.ErrNo
		case s.Output == "table":
			rows = append(rows, s.KVRow(page.KVs[0]))
		default:
			if err := printKey(s, page.KVs[0], raw); err != nil {
				return err
			}
		}
		if at == (client.Moment{}) && reads.Revision == 0 && !reads.Serializable && reads.MinRevision == 0 {
			reads.Revision = page.Revision
		}
	}
	if len(rows) > 0 {
		return errors.Join(s.Table(subcommand.KVHeading, rows), failed)
	}
	return failed
}

func printKey(s *subcommand.Session, kv client.KeyValue, raw bool) error {
	switch {
	case s.Output == "json":
		return s.JSON(kv.Proto())
	case s.Output == "table":
		return s.Table(subcommand.KVHeading, []string{s.KVRow(kv)})
	case raw:
		if !utf8.Valid(kv.Value) || slices.Contains(kv.Value, 0) {
			if err := s.RefuseTerminal("the value"); err != nil {
				return err
			}
		}
		_, err := s.Out.Write(kv.Value)
		return err
	}
	return s.PrintValue(kv.Value)
}
