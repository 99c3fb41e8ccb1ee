package keycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// MoveCommand returns kvorum mv.
func MoveCommand() *subcommand.Command {
	c := transferCommand("mv")
	c.Summary = "rename a key or prefix"
	c.Example = "kvorum mv /app/db/ /app/database/\n" +
		"kvorum mv --dry-run /app/host /app/db/host"
	c.Details += "\n\nWith --parts, each key is written and deleted in the same transaction. An interrupted run loses nothing: repeat\n" +
		"it to move the remaining keys. Watchers see a delete of the old key and a put of the new one.\n\n" + subcommand.PrefixHelp
	return c
}

// CopyCommand returns kvorum cp.
func CopyCommand() *subcommand.Command {
	c := transferCommand("cp")
	c.Summary = "copy a key or prefix"
	c.Example = "kvorum cp /staging/app/ /test/app/\n" +
		"kvorum cp --force /staging/app/pool /prod/app/"
	c.Details += "\n\nTo copy only the keys that TARGET lacks, use kvorum dump KEY | kvorum apply - TARGET --format json --missing.\n" +
		"With --diff --prune in place of --missing, that command compares the two prefixes."
	return c
}

// transferCommand returns the part of the definition that mv and cp share.
func transferCommand(name string) *subcommand.Command {
	fs := subcommand.FlagSet()
	dry := fs.Bool("dry-run", false, "print what would change, and check permissions, request limits and quotas")
	force := fs.Bool("force", false, "overwrite targets that have another value")
	parts := fs.Bool("parts", false, "write several revisions if the changes do not fit in one transaction")
	skip := subcommand.SkipEphemeralFlag(fs)
	move := name == "mv"
	var guard *subcommand.PrefixGuard
	if move {
		guard = subcommand.NewPrefixGuard(name, fs)
	}
	return &subcommand.Command{
		Name: name, Args: "KEY TARGET", Least: 2, Most: 2, Flags: fs,
		Details: "A KEY that ends with / is a prefix, and then TARGET is one too. The two must not overlap. A single key keeps its\n" +
			"last segment if TARGET ends with /. Other keys below TARGET stay. Prints the changes, like diff.\n\n" +
			"The changes are one transaction, which by default holds 63 keys. Nothing is written, and the exit code is 3, if\n" +
			"KEY matches nothing, if a target has another value and --force is not given, or if another client meanwhile\n" +
			"changes a source or target.\n\n" +
			"Keys with a lease or TTL are never copied or overwritten. A source with a lease, such as a lock, is named and\n" +
			"skipped. A source with a TTL, or one that had no lease before, makes the command fail, unless you add --skip-ephemeral.\n\n" +
			"History stays with the old name, and so do permissions, quotas and retention rules. A new key belongs to the\n" +
			"bucket of its new name, and is deleted with that bucket only if the source was created through a bucket. It does\n" +
			"not get the bucket's TTL.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			t, err := parseTransfer(args[0], args[1])
			if err == nil && move && t.Prefix {
				err = guard.Check(s, args, 0)
			}
			if err != nil {
				return err
			}
			t.Move, t.Force = move, *force
			if t.Prefix {
				s.Warn(input.SelectionWarning(t.Target))
			} else {
				s.Warn(input.KeyWarning(t.Target))
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			plan, err := t.Plan(ctx, c)
			if err != nil {
				return err
			}
			if len(plan.Overrides) > 0 && plan.Sources > 0 && !*skip {
				return fmt.Errorf("nothing was written, because the target would lack %s, with a TTL or a lease in place of a permanent value: to leave out such keys, use %s",
					subcommand.NameKeys(plan.Overrides), subcommand.LineWithFlags(s, name, fs, args, "--skip-ephemeral"))
			}
			if err := reportTransfer(ctx, s, t, plan); err != nil {
				return err
			}
			plan.DryRun = *dry
			return commitTransfer(ctx, s, &plan.Plan, move, *parts)
		},
	}
}

// parseTransfer reads the arguments of mv and cp.
func parseTransfer(source, target string) (changeset.Transfer, error) {
	t := changeset.Transfer{Source: source, Target: target, Prefix: strings.HasSuffix(source, "/")}
	switch {
	case source == "":
		return t, subcommand.Usagef("KEY is empty")
	case target == "":
		return t, subcommand.Usagef("TARGET is empty")
	case t.Prefix:
		t.Target = strings.TrimSuffix(target, "/") + "/"
	case strings.HasSuffix(target, "/"):
		t.Target += source[strings.LastIndex(source, "/")+1:]
	}
	if t.Overlaps() {
		return t, subcommand.Usagef("%s and %s overlap: a key cannot be both a source and a target", subcommand.KeyText(t.Source), subcommand.KeyText(t.Target))
	}
	return t, nil
}

// reportTransfer names the keys that a plan leaves alone, and returns an error if it must not be committed.
func reportTransfer(ctx context.Context, s *subcommand.Session, t changeset.Transfer, p *changeset.TransferPlan) error {
	for _, key := range p.EphemeralKeys {
		s.Logf("skipped %s, which has a lease or TTL", subcommand.KeyText(key))
	}
	for _, key := range p.EphemeralTargets {
		s.Logf("the target %s has a lease or TTL", subcommand.KeyText(key))
	}
	for _, key := range p.DifferentTargets {
		s.Logf("the target %s has another value", subcommand.KeyText(key))
	}
	switch {
	case len(p.EphemeralTargets) > 0:
		return api.Errorf(api.KindCompareFailed, "nothing was written: keys with a lease or TTL are never overwritten")
	case len(p.DifferentTargets) > 0:
		return api.Errorf(api.KindCompareFailed, "nothing was written: --force overwrites targets that have another value")
	case p.Sources == 0:
		if len(p.EphemeralKeys) == 0 {
			subcommand.SelectionOf(t.Source, false).Report(ctx, s, subcommand.LocalKeys(s.Client))
		}
		return subcommand.ErrNo
	case len(p.Changes) == 0:
		s.Logf("no changes")
	}
	return nil
}

// commitTransfer writes a plan and prints its changes. A dry run prints them first, so that they are shown even if they do not fit.
func commitTransfer(ctx context.Context, s *subcommand.Session, p *changeset.Plan, move, parts bool) error {
	if p.DryRun {
		if err := printChanges(s, changeset.Writes(p.Changes)...); err != nil {
			return err
		}
	}
	verb, done := "copied", 0
	if move {
		verb = "moved"
	}
	err := p.Commit(ctx, s.Client, parts, func(revision int64, changes []changeset.Change) error {
		done += len(changes)
		defer s.Logf("revision %d: %d %s", revision, len(changes), verb)
		return printWritten(s, changeset.Writes(changes)...)
	})
	if err != nil && done > 0 {
		return fmt.Errorf("at least %d of %d keys were %s, and the same command continues with the others: %w", done, len(p.Changes), verb, err)
	}
	if errors.Is(err, client.ErrTooManyOps) {
		return fmt.Errorf("each key takes two operations, so a transaction holds 63 keys by default: %w", err)
	}
	return err
}
