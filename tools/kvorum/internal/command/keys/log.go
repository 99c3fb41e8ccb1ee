package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/input/moment"
	"github.com/kvorum/kvorum/internal/programs/changeset"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

// LogCommand returns kvorum log.
func LogCommand() *command.Command {
	fs := command.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	limit := fs.Int64P("limit", "n", 0, "print at most `N` changes")
	since := fs.String("since", "", "print only the changes from this `TIME` or revision on; 1h means 1h ago")
	patch := fs.BoolP("patch", "p", false, "print each change as a diff; with -o json, add the previous value")
	return &command.Command{
		Name: "log", Args: "[KEY]", Summary: "show who changed keys, when and why", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum log /db/primary\n" +
			"kvorum log --patch --since 1h /app/",
		Details: "Prints the changes newest first, with revision, time, author, value and note. A KEY that ends with / is a prefix.\n" +
			"Compaction removes replaced versions unless kvorum retain keeps them.\n\n" + command.TimeHelp,
		Run: func(ctx context.Context, s *command.Session, args []string) error {
			switch {
			case *limit < 0:
				return command.Usagef("--limit %d: want 0 or more", *limit)
			case *patch && s.Output == "table":
				return command.Usagef("--patch cannot be printed as a table")
			}
			from, err := parseSince(s, *since, fs.Changed("since"))
			if err != nil {
				return err
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			older := func(e client.Event) bool { return e.Position.Revision < from.Revision || e.KV.Time.Before(from.Time) }
			q := client.VersionsQuery{Limit: *limit, Prev: *patch}
			for {
				page, err := c.Versions(ctx, command.SpanOf(args, *prefix), q)
				if err != nil {
					return err
				}
				if *patch && s.Output != "json" {
					if err := addReplaced(ctx, c, page.Events); err != nil {
						return err
					}
				}
				if i := slices.IndexFunc(page.Events, older); i >= 0 {
					if i == 0 && q.Before.Revision == 0 {
						s.Logf("no changes since then are stored")
					}
					warnIfCompacted(ctx, s, page, from, page.Events[i].Position.Revision < page.Compacted)
					return printLog(s, page.Events[:i], *patch, q.Before.Revision)
				}
				if err := printLog(s, page.Events, *patch, q.Before.Revision); err != nil {
					return err
				}
				n := int64(len(page.Events))
				if !page.More {
					if n == 0 && q.Before.Revision == 0 {
						hint := ""
						if len(args) == 1 {
							hint = command.SelectionOf(args[0], *prefix).Hint(ctx, suggest.Versions(c))
						}
						s.Logf("no changes are stored%s", hint)
					}
					warnIfCompacted(ctx, s, page, from, page.Truncated)
					return nil
				} else if n == q.Limit || n == 0 {
					return nil
				}
				q.Before, q.Limit = page.Events[n-1].Position, max(q.Limit-n, 0)
			}
		},
	}
}

// parseSince parses the value of --since. Without one, it returns the zero moment, which precedes every change.
func parseSince(s *command.Session, since string, given bool) (client.Moment, error) {
	if !given {
		return client.Moment{}, nil
	}
	if d, err := moment.ParseDuration(since); err == nil && d > 0 {
		since += " ago"
	}
	return s.MomentOf("--since", since)
}

// addReplaced sets the previous state of the deletes whose keys the same revision created.
func addReplaced(ctx context.Context, c *client.Client, events []client.Event) (err error) {
	for i, e := range events {
		if events[i].Prev, err = changeset.Replaced(ctx, c, e); err != nil {
			return err
		}
	}
	return nil
}

// printLog prints a page. shown is the revision with which the page before ended.
func printLog(s *command.Session, events []client.Event, patch bool, shown int64) (err error) {
	var rows []string
	for _, e := range events {
		switch {
		case s.Output == "json":
			err = s.JSON(e.Proto())
		case patch:
			_, err = fmt.Fprintln(s.Out, changelog.Patch(e))
		case s.Width > 0 && s.Output == "": // seven columns do not fit on a terminal
			lines := []string{changelog.Title(e), command.EventLine(s, " ", e)}
			if e.Position.Revision == shown {
				lines = lines[1:]
			}
			shown, err = e.Position.Revision, s.Print(nil, lines...)
		default:
			rows = append(rows, changelog.Row(e, s.Cell))
		}
		if err != nil {
			return err
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return s.Table(changelog.Heading, rows)
}

// warnIfCompacted warns if the log has reached compacted history, unless it was to begin after that.
func warnIfCompacted(ctx context.Context, s *command.Session, last *client.VersionsPage, from client.Moment, reached bool) {
	if reached && !from.Time.IsZero() {
		_, err := s.Client.RevisionAt(ctx, from.Time.Add(-time.Nanosecond))
		reached = err != nil && !errors.Is(err, client.ErrFutureRevision)
	}
	if reached && from.Revision <= last.Compacted {
		s.Logf("older versions may be gone: the history before revision %d is compacted, except for what kvorum retain keeps", last.Compacted)
	}
}
