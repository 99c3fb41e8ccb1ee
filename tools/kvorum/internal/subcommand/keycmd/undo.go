package keycmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// UndoCommand returns kvorum undo.
func UndoCommand() *subcommand.Command {
	r := &revert{}
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with PREFIX, even if it does not end with /")
	fs.BoolVar(&r.dry, "dry-run", false, "print what would change, and check that it fits in a transaction")
	fs.BoolVar(&r.inParts, "parts", false, "write several revisions if the changes do not fit in one transaction")
	resume := fs.Bool("continue", false, "finish an interrupted undo: accept keys that already have their earlier state")
	ephemeral := subcommand.NewEphemeralFilter(fs)
	guard := subcommand.NewPrefixGuard("undo", fs)
	return &subcommand.Command{
		Name: "undo", Args: "REVISION [PREFIX]", Summary: "take back the changes of one revision", Least: 1, Most: 2, Flags: fs, ReadsAll: true,
		Example: "kvorum undo 120\n" +
			"kvorum undo --dry-run 120 /db/",
		Details: "Gives the keys that REVISION changed their earlier values, and deletes those that it created, in one transaction.\n" +
			"Unlike revert, it keeps all later changes of other keys. If one of the keys was changed again later, nothing\n" +
			"changes and the exit code is 3. To finish an interrupted run with --parts, repeat it and add --continue.\n\n" +
			"kvorum log shows the revisions, and kvorum log -n 1 KEY the last change of a key. A command with --parts may have\n" +
			"written several revisions: undo each of them. Without --note, the note of the undo names REVISION.\n\n" +
			"PREFIX limits the undo to the keys below it, or to one key if it does not end with /. A user who may not read all\n" +
			"keys must give it, because the revision may have changed other keys too. A compacted revision needs the versions\n" +
			"that kvorum retain keeps, and a PREFIX that the rule covers.\n\n" +
			"Keys that exist only with a lease or TTL, such as locks and heartbeats, are skipped unless you add\n" +
			"--include-ephemeral. A key is restored with its earlier lease or TTL, which is impossible if that lease has ended.\n\n" +
			subcommand.PrefixHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			revision, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil || revision < 1 || revision == math.MaxInt64 {
				return subcommand.Usagef("REVISION %s: want a number of at least 1, as kvorum log shows it", subcommand.Text(args[0]))
			}
			keys := args[1:]
			if len(keys) == 1 && keys[0] == "" {
				return subcommand.Usagef("PREFIX is empty")
			}
			if len(keys) == 1 && subcommand.SelectionOf(keys[0], *prefix).Prefix {
				if err := guard.Check(s, args, 1); err != nil {
					return err
				}
			}
			if r.c, err = s.Connect(ctx); err != nil {
				return err
			}
			r.Session = s
			if !fs.Changed("note") {
				ctx = client.WithNote(ctx, fmt.Sprint("undo of revision ", revision))
			}
			u := changeset.Undo{
				Span: subcommand.SpanOf(keys, *prefix), Revision: revision, Resume: *resume,
				IncludeEphemeral: ephemeral.Include, Skipped: &ephemeral.Skipped, Warn: s.Warn,
			}
			err = subcommand.Each(u.Changes(ctx, r.c), 0, func(d changeset.Change) error { return r.add(ctx, d) })
			ephemeral.Report(s)
			if err == nil {
				err = r.finish(ctx)
			}
			switch {
			case err != nil && r.done > 0:
				return fmt.Errorf("at least %d keys were changed; to finish, repeat the command with --continue: %w", r.done, err)
			case err != nil:
				return explainUndo(ctx, r.c, keys, *prefix, err)
			case r.keys == 0:
				s.Logf("no changes")
			}
			return nil
		},
	}
}

// explainUndo adds the next step to the error of an undo that has written nothing. keys has the argument PREFIX, if any.
func explainUndo(ctx context.Context, c *client.Client, keys []string, prefix bool, err error) error {
	switch {
	case errors.Is(err, changeset.ErrAlreadyRestored):
		return fmt.Errorf("nothing was changed: %w; to finish an interrupted undo, add --continue", err)
	case len(keys) == 0 && errors.Is(err, client.ErrCompacted):
		return fmt.Errorf("nothing was changed: %w; if kvorum retain keeps the versions, name the rule's prefix", err)
	case len(keys) == 1 && errors.Is(err, client.ErrNotFound):
		if what, versions := subcommand.SelectionOf(keys[0], prefix), subcommand.VersionMatcher(c); what.IsEmpty(ctx, versions) {
			return fmt.Errorf("%w%s", err, what.Hint(ctx, versions))
		}
	case errors.Is(err, client.ErrCompareFailed), errors.Is(err, client.ErrCompacted), errors.Is(err, client.ErrLeaseNotFound):
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return err
}
