package keycmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// RevertCommand returns kvorum revert.
func RevertCommand() *subcommand.Command {
	r := &revert{}
	fs := subcommand.FlagSet()
	to := fs.String("to", "", "the `REVISION` or time to restore")
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	fs.BoolVar(&r.dry, "dry-run", false, "print what would change, and check that it fits in a transaction")
	fs.BoolVar(&r.inParts, "parts", false, "write several revisions if the changes do not fit in one transaction")
	ephemeral := subcommand.NewEphemeralFilter(fs)
	guard := subcommand.NewPrefixGuard("revert", fs)
	return &subcommand.Command{
		Name: "revert", Args: "KEY", Summary: "restore keys to an earlier revision or time", Least: 1, Most: 1, Flags: fs,
		Example: "kvorum revert --to 120 /db/\n" +
			"kvorum revert --to 120 --dry-run /db/primary",
		Details: "A KEY that ends with / is a prefix. Prints the changes, like diff. They are one transaction: if one of the\n" +
			"keys is modified concurrently, nothing changes and the exit code is 3. Before the compacted revision, it\n" +
			"needs the versions that kvorum retain keeps. The exit code is also 3 if KEY matches nothing.\n" +
			"It discards all later changes of the keys: to take back only one revision, use kvorum undo.\n\n" +
			"Keys that exist only with a lease or TTL, such as locks and heartbeats, are skipped unless you add\n" +
			"--include-ephemeral. A key is restored with its earlier lease or TTL, and is deleted if that lease has ended.\n\n" +
			subcommand.PrefixHelp + "\n\n" + subcommand.TimeHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if args[0] == "" && !*prefix {
				return subcommand.Usagef("KEY is empty")
			}
			if *to == "" {
				return subcommand.Usagef("--to is missing: specify the revision or time to restore")
			}
			then, err := s.MomentOf("--to", *to)
			if err == nil && subcommand.SelectionOf(args[0], *prefix).Prefix {
				err = guard.Check(s, args, 0)
			}
			if err != nil {
				return err
			}
			if r.c, err = s.Connect(ctx); err != nil {
				return err
			}
			r.Session = s
			span := subcommand.SpanOf(args, *prefix)
			now, err := r.c.Range(ctx, span, client.CountOnly())
			if err != nil {
				return err
			}
			err = subcommand.Each(changeset.Revert(ctx, r.c, span, now.Revision, then, ephemeral.Skip, s.Warn), 0, func(d changeset.Change) error { return r.add(ctx, d) })
			ephemeral.Report(s)
			if err == nil {
				err = r.finish(ctx)
			}
			switch what, versions := subcommand.SelectionOf(args[0], *prefix), subcommand.VersionMatcher(r.c); {
			case err != nil && !r.dry:
				err = fmt.Errorf("%d keys were changed: %w", r.done, err)
			case err != nil:
			case r.done > 0:
				s.Logf("to undo this, use %s", r.undoCommand(what, now.Revision, ephemeral.Include))
			case r.keys == 0 && now.Count == 0 && ephemeral.Skipped == 0 && what.IsEmpty(ctx, versions):
				what.Report(ctx, s, versions)
				return subcommand.ErrNo
			case r.keys == 0 && now.Count == 0:
				s.Logf("no changes%s", what.Hint(ctx, versions))
			case r.keys == 0:
				s.Logf("no changes")
			}
			return err
		},
	}
}

// revert collects the changes of kvorum revert or undo, and writes them one transaction at a time.
type revert struct {
	*subcommand.Session
	c            *client.Client
	dry, inParts bool
	pending      []changeset.Change // the changes for the next transaction
	bytes        int                // the size of pending
	keys, done   int                // the number of keys that differ, and of keys that were changed
	undoBytes    int                // the size of a transaction that would undo all changes
}

// undoCommand returns the command line that restores a revision.
func (r *revert) undoCommand(what subcommand.Selection, revision int64, ephemeral bool) string {
	var words []string
	if ephemeral {
		words = append(words, "--include-ephemeral")
	}
	if r.inParts || r.undoBytes > api.MaxRequestBytes {
		words = append(words, "--parts")
	}
	words = append(words, "--to", fmt.Sprint(revision))
	return subcommand.Line(r.Session, "revert", append(words, subcommand.GuardedKeyArgs(what.Key, what.Prefix)...)...)
}

func (r *revert) add(ctx context.Context, d changeset.Change) error {
	r.undoBytes += changeset.Change{From: d.To, To: d.From}.Size()
	r.keys++
	if r.dry {
		if err := printChanges(r.Session, d); err != nil {
			return err
		}
	}
	if len(r.pending) == api.TxnOpsCeiling || (r.bytes+d.Size() > api.MaxRequestBytes && r.bytes > 0) {
		if !r.inParts {
			return nil // only count the change; finish then reports that there are too many
		}
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	r.pending, r.bytes = append(r.pending, d), r.bytes+d.Size()
	return nil
}

// finish writes the changes that remain after the last call of add.
func (r *revert) finish(ctx context.Context) error {
	if r.keys > len(r.pending) && !r.inParts {
		return api.Errorf(api.KindTooLarge, "%d keys do not fit in one transaction: --parts writes them as several revisions", r.keys)
	}
	return r.commit(ctx)
}

// commit writes the pending changes, and prints them.
func (r *revert) commit(ctx context.Context) error {
	plan := changeset.Plan{Changes: r.pending, DryRun: r.dry}
	r.pending, r.bytes = nil, 0
	err := plan.Commit(ctx, r.c, r.inParts, func(revision int64, changes []changeset.Change) error {
		defer r.Logf("revision %d: %d changed", revision, len(changes))
		r.done += len(changes)
		return printWritten(r.Session, changes...)
	})
	if r.dry && errors.Is(err, client.ErrPermissionDenied) { // a user who may only read can still preview the changes
		r.Logf("without --dry-run, this would fail: %v", err)
		return nil
	}
	return err
}
