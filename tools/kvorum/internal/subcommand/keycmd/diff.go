package keycmd

import (
	"cmp"
	"context"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// DiffCommand returns kvorum diff.
func DiffCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	key := fs.String("key", "", "compare only `KEY`, or all keys below it if it ends with /")
	exitCode := fs.Bool("exit-code", false, "exit with 3 if there is a difference")
	ephemeral := subcommand.NewEphemeralFilter(fs)
	return &subcommand.Command{
		Name: "diff", Args: "FROM [TO]", Summary: "compare two revisions or times", Least: 1, Most: 2, Flags: fs, ReadsAll: true,
		Example: "kvorum diff 120 135\n" +
			"kvorum diff --key /db/ 120",
		Details: "Prints each key that differs: - with its value at the first revision, + with its value at the second, which\n" +
			"defaults to the current one. A value of several lines is printed as a unified diff, and ~ marks a changed lease or TTL.\n" +
			"With -o json, prints the changes from the first to the second.\n\n" +
			"Compacted revisions can be compared only where kvorum retain keeps the versions: name the prefix with --key.\n" +
			"Keys that exist only with a lease or TTL, such as locks and heartbeats, are skipped.\n\n" + subcommand.TimeHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			revisions := make([]client.Moment, 2)
			for i, a := range args {
				var err error
				if revisions[i], err = s.MomentOf([]string{"FROM", "TO"}[i], a); err != nil {
					return err
				}
			}
			span := client.All()
			if *key != "" {
				span = subcommand.SpanOf([]string{*key}, false)
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			defer ephemeral.Report(s)
			differs := false
			purged := func(warning string) {
				differs = true
				s.Warn(warning)
			}
			err = subcommand.Each(changeset.Diff(ctx, c, span, revisions[0], revisions[1], ephemeral.Skip, purged), 0, func(c changeset.Change) error {
				differs = true
				return printChanges(s, c)
			})
			if err == nil && !differs && *key != "" {
				subcommand.SelectionOf(*key, false).ReportIfEmpty(ctx, s, subcommand.VersionMatcher(c))
			}
			return cmp.Or(err, differenceError(*exitCode, differs))
		},
	}
}

// differenceError implements --exit-code: it ends a command that has printed a difference with exit code 3.
func differenceError(exitCode, differs bool) error {
	if exitCode && differs {
		return subcommand.ErrNo
	}
	return nil
}
