package keycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// LogCommand returns kvorum log.
func LogCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	limit := fs.Int64P("limit", "n", 0, "print at most `N` changes")
	since := fs.String("since", "", "print only the changes from this `TIME` or revision on; 1h means 1h ago")
	author := fs.String("author", "", "print only the changes that the user `NAME` has made")
	patch := fs.BoolP("patch", "p", false, "print each change as a diff; with -o json, add the previous value")
	return &subcommand.Command{
		Name: "log", Args: "[KEY]", Summary: "show who changed keys, when and why", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum log /db/primary\n" +
			"kvorum log --patch --since 1h /app/\n" +
			"kvorum log --author alice --since yesterday",
		Details: "Prints the changes newest first, with revision, time, author, value and note. A KEY that ends with / is a prefix.\n" +
			"Changes have an author only while authentication is enabled.\n" +
			"Compaction removes replaced versions unless kvorum retain keeps them.\n\n" + subcommand.TimeHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			switch {
			case *limit < 0:
				return subcommand.Usagef("--limit %d: want 0 or more", *limit)
			case *patch && s.Output == "table":
				return subcommand.Usagef("--patch cannot be printed as a table")
			}
			from, err := parseSince(s, *since, fs.Changed("since"))
			if err != nil {
				return err
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			q := logQuery{span: subcommand.SpanOf(args, *prefix), from: from, author: *author, limit: *limit, patch: *patch}
			if q.after, err = q.lastOlderRevision(ctx, c); err != nil {
				return err
			}
			last, printed, err := q.print(ctx, s)
			if err != nil || last == nil {
				return err
			}
			older := slices.IndexFunc(last.Events, q.isOlder)
			if printed == 0 {
				hint := ""
				if len(args) == 1 && len(last.Events) == 0 && q.after == 0 {
					hint = subcommand.SelectionOf(args[0], *prefix).Hint(ctx, subcommand.VersionMatcher(c))
				}
				s.Logf("%s%s", q.nothingFound(older >= 0 || q.after > 0), hint)
			}
			reachedCompacted := last.Truncated || (q.after > 0 && q.after < last.Compacted)
			if older >= 0 {
				reachedCompacted = last.Events[older].Position.Revision < last.Compacted
			}
			warnIfCompacted(ctx, s, last, from, reachedCompacted)
			return nil
		},
	}
}

// logQuery selects the changes that kvorum log prints.
type logQuery struct {
	span   client.Span
	from   client.Moment
	after  int64  // if not 0, the last revision before from; the span has changes up to it, which need not be read
	author string // "" for all authors
	limit  int64  // 0 for no limit
	patch  bool
}

func (q logQuery) isOlder(e client.Event) bool {
	return e.Position.Revision < q.from.Revision || e.KV.Time.Before(q.from.Time)
}

// lastOlderRevision returns the last revision before q.from, if that is not compacted and the span had keys then. Otherwise it
// returns 0, because only the older changes can tell what the messages about an empty or incomplete log must say.
func (q logQuery) lastOlderRevision(ctx context.Context, c *client.Client) (revision int64, err error) {
	revision = q.from.Revision - 1
	if !q.from.Time.IsZero() {
		revision, err = c.RevisionAt(ctx, q.from.Time.Add(-time.Nanosecond))
	}
	var then *client.RangeResult
	if err == nil && revision > 0 {
		then, err = c.Range(ctx, q.span, client.AtRevision(revision), client.CountOnly())
	}
	switch {
	case changeset.IsOutsideHistory(err):
		return 0, nil
	case then == nil || then.Count == 0:
		return 0, err
	}
	return revision, nil
}

// print prints the selected changes and counts them. It returns the last page that it has read, or nil if
// it has stopped at the limit.
func (q logQuery) print(ctx context.Context, s *subcommand.Session) (last *client.VersionsPage, printed int64, err error) {
	request := client.VersionsQuery{After: q.after, Prev: q.patch}
	for {
		if q.limit > 0 && q.author == "" { // the server does not filter by author
			request.Limit = q.limit - printed
		}
		page, err := s.Client.Versions(ctx, q.span, request)
		if err != nil {
			return nil, printed, err
		}
		events := q.selectFrom(page.Events, printed)
		if q.patch && s.Output != "json" {
			if err := addReplaced(ctx, s.Client, events); err != nil {
				return nil, printed, err
			}
		}
		if err := printLog(s, events, q.patch, request.Before.Revision); err != nil {
			return nil, printed, err
		}
		printed += int64(len(events))
		switch {
		case !page.More || slices.ContainsFunc(page.Events, q.isOlder):
			return page, printed, nil
		case len(page.Events) == 0 || (q.limit > 0 && printed >= q.limit):
			return nil, printed, nil
		}
		request.Before = page.Events[len(page.Events)-1].Position
	}
}

// selectFrom returns the events of a page that the query selects. printed is the number of events that were already printed,
// which count toward the query's limit.
func (q logQuery) selectFrom(page []client.Event, printed int64) (events []client.Event) {
	for _, e := range page {
		if q.isOlder(e) || (q.limit > 0 && printed+int64(len(events)) == q.limit) {
			break
		}
		if q.author == "" || e.KV.Author == q.author {
			events = append(events, e)
		}
	}
	return events
}

// nothingFound is the message for an empty log. hasOlder says that there are changes before --since.
func (q logQuery) nothingFound(hasOlder bool) string {
	text := "no changes"
	if q.author != "" {
		text += " by " + subcommand.KeyText(q.author)
	}
	if hasOlder {
		text += " since then"
	}
	return text + " are stored"
}

// parseSince parses the value of --since. Without one, it returns the zero moment, which precedes every change.
func parseSince(s *subcommand.Session, since string, given bool) (client.Moment, error) {
	if !given {
		return client.Moment{}, nil
	}
	if d, err := input.ParseDuration(since); err == nil && d > 0 {
		since += " ago"
	}
	return s.StartOf("--since", since)
}

// addReplaced fills in Prev for each delete of a key that was created in the same revision.
func addReplaced(ctx context.Context, c *client.Client, events []client.Event) (err error) {
	for i, e := range events {
		if events[i].Prev, err = changeset.Replaced(ctx, c, e); err != nil {
			return err
		}
	}
	return nil
}

// printLog prints a page of events. shown is the last revision of the previous page, whose title is not repeated.
func printLog(s *subcommand.Session, events []client.Event, patch bool, shown int64) (err error) {
	var rows []string
	for _, e := range events {
		switch {
		case s.Output == "json":
			err = s.JSON(e.Proto())
		case patch:
			_, err = fmt.Fprintln(s.Out, changelog.Patch(e, s.Width))
		case s.Width > 0 && s.Output == "": // seven columns do not fit on a terminal
			lines := []string{changelog.Title(e), subcommand.EventLine(s, " ", e)}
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

// warnIfCompacted warns if the log has reached compacted history, unless --since excludes that part anyway.
func warnIfCompacted(ctx context.Context, s *subcommand.Session, last *client.VersionsPage, from client.Moment, reached bool) {
	if reached && !from.Time.IsZero() {
		_, err := s.Client.RevisionAt(ctx, from.Time.Add(-time.Nanosecond))
		reached = err != nil && !errors.Is(err, client.ErrFutureRevision)
	}
	if reached && from.Revision <= last.Compacted {
		s.Logf("older versions may be gone: the history before revision %d is compacted, except for what kvorum retain keeps", last.Compacted)
	}
}
