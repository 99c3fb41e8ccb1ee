package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

const retainHint = "kvorum log shows what is still stored, and kvorum retain keeps versions beyond compaction"

// HistoryCommand returns kvorum history.
func HistoryCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	from := fs.Int64("from", 0, "start at revision `N`, inclusive; 0: the oldest that is not compacted")
	limit := fs.Int64("limit", 0, "print at most `N` changes")
	return &subcommand.Command{
		Name: "history", Args: "[KEY]", Summary: "print past changes", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum history /db/primary",
		Details: "Prints one line per change, like watch. A KEY that ends with / is a prefix. Compacted changes are gone: kvorum log\n" +
			"also shows current and retained versions, with their times and authors.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if *from < 0 || *limit < 0 {
				return subcommand.Usagef("--from and --limit must not be negative")
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			span := subcommand.SpanOf(args, *prefix)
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
				err := subcommand.Each(changesFrom(ctx, c, span, first, *limit), *limit, show)
				if err == nil && !printed && len(args) == 1 {
					subcommand.SelectionOf(args[0], *prefix).ReportIfEmpty(ctx, s, subcommand.VersionMatcher(c))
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

// changesFrom is like Client.History, but a purged value does not end it: its put is yielded without the value.
func changesFrom(ctx context.Context, c *client.Client, span client.Span, first, pageLimit int64) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		ctx, next := client.OneStore(ctx), api.Position{Revision: first}
		for e, err := range c.History(ctx, span, first, client.PageLimit(pageLimit)) {
			if api.IsPurged(err) {
				versionsFrom(ctx, c, span, next, 0)(yield)
				return
			}
			if !yield(e, err) {
				return
			}
			next = api.Position{Revision: e.Position.Revision, Sub: e.Position.Sub + 1}
		}
	}
}

// versionsFrom yields the changes of a span from a position on, oldest first. Client.Versions returns the newest page first. So
// versionsFrom pages back to that position, keeps only the ends of the pages, and reads each page again when its turn comes.
func versionsFrom(ctx context.Context, c *client.Client, span client.Span, next api.Position, pageLimit int64) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		for ends := []api.Position{{}}; len(ends) > 0; {
			last := len(ends) - 1
			page, err := c.Versions(ctx, span, client.VersionsQuery{After: max(next.Revision-1, 0), Before: ends[last], Limit: pageLimit})
			if err == nil && page.Compacted > 1 && next.Revision <= page.Compacted { // the versions lack some changes of the compacted revision
				err = &api.Error{Kind: api.KindCompacted, Message: fmt.Sprintf("the changes up to revision %d are compacted", page.Compacted), Compacted: page.Compacted + 1}
			}
			if err != nil {
				yield(client.Event{}, err)
				return
			}
			ends[last] = cmp.Or(ends[last], api.Position{Revision: page.Revision + 1})
			slices.Reverse(page.Events)
			if page.More && len(page.Events) > 0 && page.Events[0].Position.After(next) {
				ends = append(ends, page.Events[0].Position)
				continue
			}
			for _, e := range page.Events {
				if !next.After(e.Position) && !yield(e, nil) {
					return
				}
			}
			next, ends = ends[last], ends[:last]
		}
	}
}
