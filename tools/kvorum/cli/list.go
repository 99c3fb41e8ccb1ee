package cli

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
)

func listCommand() *command {
	var reads readFlags
	fs := flagSet()
	limit := fs.Int64("limit", 0, "print at most `N` keys")
	keys := fs.Bool("keys", false, "print only the keys, one per line")
	count := fs.Bool("count", false, "print only the number of keys")
	reads.add(fs)
	return &command{
		name: "list", alias: "ls", args: "[PREFIX]", summary: "list keys by prefix", most: 1, flags: fs, readsAll: true,
		example: "kvorum list /db/\n" +
			"kvorum list --count",
		details: "All keys are read at one revision. PREFIX is matched byte by byte: /db also matches /dbx, and /db/ does not.\n\n" + timeHelp,
		run: func(ctx context.Context, s *session, args []string) (err error) {
			defer func() { err = explainCompacted(fs, err) }()
			s.alone = reads.needsNoLeader()
			opts, err := reads.options()
			switch {
			case err != nil:
				return err
			case *limit < 0:
				return usagef("--limit %d: want 0 or more", *limit)
			}
			if *limit > 0 && !*count {
				opts = append(opts, client.Limit(*limit))
			}
			prefix := strings.Join(args, "")
			span := client.Prefix(prefix)
			at, err := reads.moment(s, fs)
			if err != nil {
				return err
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			switch {
			case *count:
				n, err := countAt(ctx, c, span, at, opts)
				if err == nil && n == 0 {
					reportNoKeys(ctx, s, prefix)
				}
				if err == nil {
					_, err = fmt.Fprintln(s.Out, n)
				}
				return err
			case *keys:
				return s.printKeys(reportingNone(ctx, s, prefix, listAt(ctx, c, span, at, append(opts, client.KeysOnly()))), *limit)
			}
			return s.printList(reportingNone(ctx, s, prefix, listAt(ctx, c, span, at, opts)), *limit)
		},
	}
}

func (s *session) printKeys(list iter.Seq2[client.KeyValue, error], limit int64) error {
	return each(list, limit, func(kv client.KeyValue) error {
		return s.print(kv.Proto(), keyText(kv.Key))
	})
}
