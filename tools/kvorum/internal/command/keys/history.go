package keys

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

const retainHint = "kvorum log shows what is still stored, and kvorum retain keeps versions beyond compaction"

// HistoryCommand returns kvorum history.
func HistoryCommand() *command.Command {
	fs := command.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	from := fs.Int64("from", 0, "start at revision `N`, inclusive; 0: the oldest that is not compacted")
	limit := fs.Int64("limit", 0, "print at most `N` changes")
	return &command.Command{
		Name: "history", Args: "[KEY]", Summary: "print past changes", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum history /db/primary",
		Details: "Prints one line per change, like watch. A KEY that ends with / is a prefix. Compacted changes are gone: kvorum log\n" +
			"also shows current and retained versions, with their times and authors.",
		Run: func(ctx context.Context, s *command.Session, args []string) error {
			if *from < 0 || *limit < 0 {
				return command.Usagef("--from and --limit must not be negative")
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			span := command.SpanOf(args, *prefix)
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
				return s.PrintEvent(e)
			}
			for {
				err := command.Each(c.History(ctx, span, first, client.PageLimit(*limit)), *limit, show)
				if err == nil && !printed && len(args) == 1 {
					command.SelectionOf(args[0], *prefix).ReportIfEmpty(ctx, s, suggest.Versions(c))
				}
				var e *api.Error
				switch {
				case err == nil && *from == 0 && first > 2: // revision 2 is the first change
					s.Logf("changes before revision %d are compacted: %s", first, retainHint)
					return nil
				case !errors.As(err, &e) || e.Kind != api.KindCompacted:
					return err
				case *from > 0 || printed:
					return fmt.Errorf("%w; %s", err, retainHint)
				}
				// Start again at the compacted revision, or after it if that has failed: a store that was restored from a backup
				// lacks the changes of that revision.
				first = max(e.Compacted, first+1)
			}
		},
	}
}
