package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

const retainHint = "kvorum log shows what is still stored, and kvorum retain keeps versions beyond compaction"

func historyCommand() *command {
	fs := flagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	from := fs.Int64("from", 0, "start at revision `N`, inclusive; 0: the oldest that is not compacted")
	limit := fs.Int64("limit", 0, "print at most `N` changes")
	return &command{
		name: "history", args: "[KEY]", summary: "print past changes", most: 1, flags: fs, readsAll: true,
		example: "kvorum history /db/primary",
		details: "Prints one line per change, like watch. A KEY that ends with / is a prefix. Compacted changes are gone: kvorum log\n" +
			"also shows current and retained versions, with their times and authors.",
		run: func(ctx context.Context, s *session, args []string) error {
			if *from < 0 || *limit < 0 {
				return usagef("--from and --limit must not be negative")
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			span := spanOf(args, *prefix)
			first := *from
			if first == 0 {
				where, err := c.Sync(ctx, span)
				if err != nil {
					return err
				}
				first = where.Compacted
			}
			printed := false
			show := func(e client.Event) error {
				printed = true
				return s.printEvent(e)
			}
			for {
				err := each(c.History(ctx, span, first, client.PageLimit(*limit)), *limit, show)
				if err == nil && !printed && len(args) == 1 {
					selectionOf(args[0], *prefix).reportIfEmpty(ctx, s, suggest.Versions(c))
				}
				var e *api.Error
				switch {
				case err == nil && *from == 0 && first > 2: // revision 2 is the first change
					s.logf("changes before revision %d are compacted: %s", first, retainHint)
					return nil
				case !errors.As(err, &e) || e.Kind != api.KindCompacted:
					return err
				case *from > 0 || printed:
					return fmt.Errorf("%w; %s", err, retainHint)
				}
				// A store that was restored lacks the changes of the compacted revision itself.
				first = max(e.Compacted, first+1)
			}
		},
	}
}
