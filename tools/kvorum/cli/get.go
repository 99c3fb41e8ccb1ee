package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
)

func getCommand() *command {
	var reads readFlags
	fs := flagSet()
	prefix := fs.Bool("prefix", false, "read all keys that begin with KEY, like list")
	raw := fs.Bool("raw", false, "print the value's exact bytes, without a newline")
	reads.add(fs)
	return &command{
		name: "get", args: "KEY...", summary: "read keys", least: 1, most: maxKeys, flags: fs,
		example: "kvorum get /db/primary\n" +
			"kvorum get --raw /app/config >config.json",
		details: "Prints each value on a line, or with --output the key with its metadata. Several keys are read at one\n" +
			"revision. Exit code 3 if a key does not exist.\n\n" + timeHelp,
		run: func(ctx context.Context, s *session, args []string) (err error) {
			defer func() { err = explainCompacted(fs, err) }()
			s.alone = reads.needsNoLeader()
			opts, err := reads.options()
			switch {
			case err != nil:
				return err
			case *raw && (*prefix || s.output != ""):
				return usagef("--raw cannot be used with --prefix or --output")
			case *prefix && len(args) > 1:
				return usagef("--prefix takes one KEY")
			}
			at, err := reads.moment(s, fs)
			if err != nil {
				return err
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			if *prefix {
				return s.printList(reportingNone(ctx, s, args[0], listAt(ctx, c, client.Prefix(args[0]), at, opts)), 0)
			}
			if len(args) > 1 {
				return s.getMany(ctx, c, args, &reads, at, *raw)
			}
			var kv client.KeyValue
			if at == (client.Moment{}) {
				kv, err = c.Get(ctx, args[0], opts...)
			} else {
				kv, err = c.GetAt(ctx, args[0], at)
			}
			if errors.Is(err, client.ErrNotFound) {
				return fmt.Errorf("%w%s", err, flagSelection(args[0], false).hint(ctx, localKeys(c)))
			} else if err != nil {
				return err
			}
			return s.printKey(kv, *raw)
		},
	}
}

// getMany reads keys one after the other, as of one revision.
func (s *session) getMany(ctx context.Context, c *client.Client, keys []string, reads *readFlags, at client.Moment, raw bool) error {
	var failed error
	var rows []string
	for _, key := range keys {
		opts, err := reads.options()
		if err != nil {
			return err
		}
		page, err := keyAt(ctx, c, key, at, opts)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", keyText(key), err)
		case len(page.KVs) == 0:
			fmt.Fprintf(s.Err, "kvorum: %s does not exist%s\n", keyText(key), flagSelection(key, false).hint(ctx, localKeys(c)))
			failed = errNo
		case s.output == "table":
			rows = append(rows, s.kvRow(page.KVs[0]))
		default:
			if err := s.printKey(page.KVs[0], raw); err != nil {
				return err
			}
		}
		if at == (client.Moment{}) && reads.revision == 0 && !reads.serializable && reads.minRevision == 0 {
			reads.revision = page.Revision
		}
	}
	if len(rows) > 0 {
		return errors.Join(s.table(kvHeading, rows), failed)
	}
	return failed
}

func (s *session) printKey(kv client.KeyValue, raw bool) error {
	switch {
	case s.output == "json":
		return s.json(kv.Proto())
	case s.output == "table":
		return s.table(kvHeading, []string{s.kvRow(kv)})
	case raw:
		_, err := s.Out.Write(kv.Value)
		return err
	}
	return s.printValue(kv.Value)
}
