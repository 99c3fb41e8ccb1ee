package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/dev"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/accesscmd"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/admincmd"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/backupcmd"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/keycmd"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/processcmd"
)

// groups returns all commands, in the order of the help.
func groups() []subcommand.Group {
	return []subcommand.Group{
		{Title: "Read and write keys", Commands: []*subcommand.Command{subcommand.Noted(keycmd.PutCommand()), keycmd.GetCommand(), subcommand.Noted(keycmd.EditCommand()), subcommand.Noted(keycmd.DelCommand()), subcommand.Noted(keycmd.MoveCommand()), subcommand.Noted(keycmd.CopyCommand()), keycmd.ListCommand(), keycmd.TTLCommand(), subcommand.Noted(keycmd.IncrCommand()), subcommand.Noted(keycmd.TxnCommand())}},
		{Title: "Watch and undo changes", Commands: []*subcommand.Command{keycmd.WatchCommand(), keycmd.WaitCommand(), keycmd.HistoryCommand(), keycmd.LogCommand(), keycmd.DiffCommand(), subcommand.Noted(keycmd.UndoCommand()), subcommand.Noted(keycmd.RevertCommand()), keycmd.RetainCommand()}},
		{Title: "Manage configuration", Commands: []*subcommand.Command{subcommand.Noted(keycmd.ApplyCommand()), keycmd.DumpCommand(), processcmd.SyncCommand(), processcmd.ExecCommand(), processcmd.RolloutCommand()}},
		{Title: "Coordinate processes", Commands: []*subcommand.Command{subcommand.Noted(processcmd.LeaseCommand()), subcommand.Noted(processcmd.LockCommand()), subcommand.Noted(processcmd.ElectCommand()), subcommand.Noted(processcmd.RegisterCommand())}},
		{Title: "Operate a cluster", Commands: []*subcommand.Command{admincmd.StatusCommand(), admincmd.TopCommand(), admincmd.ClientsCommand(), admincmd.DuCommand(), admincmd.MemberCommand(), admincmd.QuotaCommand(), admincmd.MoveLeaderCommand(), admincmd.CompactCommand(), admincmd.DefragCommand(), admincmd.NATSConfigCommand()}},
		{Title: "Back up and migrate", Commands: []*subcommand.Command{backupcmd.SnapshotCommand(), backupcmd.ImportCommand(), backupcmd.ExportCommand()}},
		{Title: "Control access", Commands: []*subcommand.Command{accesscmd.AuthCommand(), accesscmd.UserCommand(), accesscmd.RoleCommand(), accesscmd.CertCommand()}},
		{Title: "Develop locally", Commands: []*subcommand.Command{devCommand(), completionCommand(), versionCommand()}},
	}
}

func commands() []*subcommand.Command { return subcommand.All(groups()) }

// commandNamed returns the command with a name or an alias, or nil.
func commandNamed(name string) *subcommand.Command {
	for _, c := range commands() {
		if c.Name == name || (c.Alias != "" && c.Alias == name) {
			return c
		}
	}
	return nil
}

func commandNames() []string {
	names := []string{"help"}
	for _, c := range commands() {
		names = append(names, c.Name)
		if c.Alias != "" {
			names = append(names, c.Alias)
		}
	}
	return names
}

// Main runs the command line args, without the program's name, and returns the
// exit code.
func Main(ctx context.Context, args []string, streams Streams) int {
	s := &subcommand.Session{Streams: streams, Args: args}
	err := dispatch(ctx, s, args)
	if s.Client != nil {
		s.Client.Close()
	}
	s.Token.Close()
	return exitCodeOf(s, err)
}

// negativeAnswers are the errors for which the exit code is ExitNo.
var negativeAnswers = []error{client.ErrNotFound, client.ErrLeaseNotFound, client.ErrCompareFailed, client.ErrUserNotFound, client.ErrRoleNotFound}

func exitCodeOf(s *subcommand.Session, err error) int {
	s.DetectTerminals()
	var usage *subcommand.UsageError
	var code subcommand.ExitCode
	switch {
	case err == nil, errors.Is(err, pflag.ErrHelp):
		return ExitOK
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, subcommand.ErrNo):
		return ExitNo
	case errors.As(err, &usage):
		fmt.Fprintf(s.Err, "kvorum: %s\n", svc.RedactText(subcommand.OneLine(err)))
		return ExitUsage
	}
	fmt.Fprintf(s.Err, "kvorum: %s\n", subcommand.OneLine(err))
	if slices.ContainsFunc(negativeAnswers, func(no error) bool { return errors.Is(err, no) }) {
		return ExitNo
	}
	return ExitError
}

func dispatch(ctx context.Context, s *subcommand.Session, args []string) error {
	root := s.GlobalFlags("kvorum")
	root.SetInterspersed(false)
	root.Usage = func() { help(s, groups()) }
	version := root.Bool("version", false, "print the version")
	if err := input.ParseFlags(root, args); err != nil {
		return subcommand.ParseError("", root, err)
	}
	args = root.Args()
	switch {
	case *version:
		args = []string{"version"}
	case len(args) == 0:
		help(s, groups())
		return subcommand.Usagef("COMMAND is missing: see the list above")
	case args[0] == completeCommand && len(args) > 1:
		return complete(ctx, s.Out, args[1:])
	case args[0] == "help" && len(args) == 1:
		help(s, groups())
		return nil
	case args[0] == "help":
		args = []string{args[1], "--help"}
	}
	if c := commandNamed(args[0]); c != nil {
		return runCommand(ctx, s, root, c, args[1:])
	}
	return subcommand.Unknown("command", args[0], commandNames(), "kvorum help")
}

// runCommand parses a command's arguments and runs it. root has the flags before the command.
func runCommand(ctx context.Context, s *subcommand.Session, root *pflag.FlagSet, c *subcommand.Command, args []string) error {
	if !c.Signals {
		interrupted, stop := subcommand.Interruptible(ctx)
		defer stop()
		ctx = interrupted
		s.DetectTerminals()
	}
	if c.Local {
		return c.Run(ctx, s, args)
	}
	fs := s.GlobalFlags("kvorum " + c.Name)
	if c.Flags != nil {
		fs.AddFlagSet(c.Flags)
	}
	fs.Usage = func() { commandHelp(s, c) }
	line := splitCommandLine(fs, args)
	if err := checkSeparator(c, line); err != nil {
		return err
	}
	if err := input.ParseFlags(fs, subcommand.NumbersLast(fs, args)); err != nil {
		return subcommand.ParseError(c.Name, fs, err)
	}
	if err := subcommand.ApplyVariables(s, root, fs); err != nil {
		return err
	}
	s.ConnectionArgs = subcommand.ConnectionArgs(root, fs)
	if n := fs.NArg(); n < c.Least || n > c.Most {
		return subcommand.Usagef("%s: usage: kvorum %s %s", subcommand.Given(n), c.Name, c.Args)
	}
	if s.Output != "" && s.Output != "json" && s.Output != "table" {
		return subcommand.Usagef("--output %s: want json or table", s.Output)
	}
	if s.Timeout <= 0 {
		return subcommand.Usagef("--timeout %s: want more than 0", s.Timeout)
	}
	if err := checkRequired(c, fs.Args()); err != nil {
		return err
	}
	warnOfSlips(s, c, line)
	s.Transfers = slices.Contains(subcommand.TransferCommands, c.Name)
	err := subcommand.ExplainInterruption(ctx, c.Run(ctx, s, fs.Args()))
	if c.ReadsAll {
		return subcommand.ExplainDenied(ctx, s, c.Name, fs.Args(), err)
	}
	return err
}

// devCommand runs a cluster on this machine; it parses its own flags.
func devCommand() *subcommand.Command {
	return &subcommand.Command{
		Name: "dev", Summary: "run a local cluster", Local: true, Signals: true,
		Example: "kvorum dev --nodes 3",
		Details: dev.About, Flags: dev.Flags(),
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if code := dev.Main(ctx, args, s.Out, s.Err); code != ExitOK {
				return subcommand.ExitCode(code)
			}
			return nil
		},
	}
}

func versionCommand() *subcommand.Command {
	return &subcommand.Command{
		Name: "version", Summary: "print the version",
		Example: "kvorum version",
		Run: func(_ context.Context, s *subcommand.Session, _ []string) error {
			_, err := fmt.Fprintln(s.Out, "kvorum", svc.ProgramVersion())
			return err
		},
	}
}
