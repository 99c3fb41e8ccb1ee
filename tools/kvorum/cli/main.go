package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/dev"
	"github.com/kvorum/kvorum/tools/kvorum/internal/cmdline"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/access"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/admin"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/backup"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/keys"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/process"
)

// groups returns all commands, in the order of the help.
func groups() []command.Group {
	return []command.Group{
		{Title: "Read and write keys", Commands: []*command.Command{command.Noted(keys.PutCommand()), keys.GetCommand(), command.Noted(keys.EditCommand()), command.Noted(keys.DelCommand()), command.Noted(keys.MoveCommand()), command.Noted(keys.CopyCommand()), keys.ListCommand(), keys.TTLCommand(), command.Noted(keys.IncrCommand()), command.Noted(keys.TxnCommand())}},
		{Title: "Watch and undo changes", Commands: []*command.Command{keys.WatchCommand(), keys.WaitCommand(), keys.HistoryCommand(), keys.LogCommand(), keys.DiffCommand(), command.Noted(keys.UndoCommand()), command.Noted(keys.RevertCommand()), keys.RetainCommand()}},
		{Title: "Manage configuration", Commands: []*command.Command{command.Noted(keys.ApplyCommand()), keys.DumpCommand(), process.SyncCommand(), process.ExecCommand(), process.RolloutCommand()}},
		{Title: "Coordinate processes", Commands: []*command.Command{command.Noted(process.LeaseCommand()), command.Noted(process.LockCommand()), command.Noted(process.ElectCommand()), command.Noted(process.RegisterCommand())}},
		{Title: "Operate a cluster", Commands: []*command.Command{admin.StatusCommand(), admin.TopCommand(), admin.ClientsCommand(), admin.DuCommand(), admin.MemberCommand(), admin.QuotaCommand(), admin.MoveLeaderCommand(), admin.CompactCommand(), admin.DefragCommand(), admin.NATSConfigCommand()}},
		{Title: "Back up and migrate", Commands: []*command.Command{backup.SnapshotCommand(), backup.ImportCommand(), backup.ExportCommand()}},
		{Title: "Control access", Commands: []*command.Command{access.AuthCommand(), access.UserCommand(), access.RoleCommand(), access.CertCommand()}},
		{Title: "Develop locally", Commands: []*command.Command{devCommand(), completionCommand(), versionCommand()}},
	}
}

func commands() []*command.Command { return command.All(groups()) }

// commandNamed returns the command with a name or an alias, or nil.
func commandNamed(name string) *command.Command {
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
	s := &command.Session{Streams: streams, Args: args}
	err := dispatch(ctx, s, args)
	if s.Client != nil {
		s.Client.Close()
	}
	s.Token.Close()
	return exitCodeOf(s, err)
}

// negativeAnswers are the errors for which the exit code is ExitNo.
var negativeAnswers = []error{client.ErrNotFound, client.ErrLeaseNotFound, client.ErrCompareFailed, client.ErrUserNotFound, client.ErrRoleNotFound}

func exitCodeOf(s *command.Session, err error) int {
	s.DetectTerminals()
	var usage *command.UsageError
	var code command.ExitCode
	switch {
	case err == nil, errors.Is(err, pflag.ErrHelp):
		return ExitOK
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, command.ErrNo):
		return ExitNo
	case errors.As(err, &usage):
		fmt.Fprintf(s.Err, "kvorum: %s\n", svc.RedactText(command.OneLine(err)))
		return ExitUsage
	}
	fmt.Fprintf(s.Err, "kvorum: %s\n", command.OneLine(err))
	if slices.ContainsFunc(negativeAnswers, func(no error) bool { return errors.Is(err, no) }) {
		return ExitNo
	}
	return ExitError
}

func dispatch(ctx context.Context, s *command.Session, args []string) error {
	root := s.GlobalFlags("kvorum")
	root.SetInterspersed(false)
	root.Usage = func() { help(s, groups()) }
	version := root.Bool("version", false, "print the version")
	if err := flagvalue.Parse(root, args); err != nil {
		return command.ParseError("", root, err)
	}
	args = root.Args()
	switch {
	case *version:
		args = []string{"version"}
	case len(args) == 0:
		help(s, groups())
		return command.Usagef("COMMAND is missing: see the list above")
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
	return command.Unknown("command", args[0], commandNames(), "kvorum help")
}

// runCommand parses a command's arguments and runs it. root has the flags before the command.
func runCommand(ctx context.Context, s *command.Session, root *pflag.FlagSet, c *command.Command, args []string) error {
	if !c.Signals {
		interrupted, stop := command.Interruptible(ctx)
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
	line := cmdline.Split(fs, args)
	if err := checkSeparator(c, line); err != nil {
		return err
	}
	if err := flagvalue.Parse(fs, command.NumbersLast(fs, args)); err != nil {
		return command.ParseError(c.Name, fs, err)
	}
	if err := command.ApplyVariables(s, root, fs); err != nil {
		return err
	}
	s.ConnectionArgs = command.ConnectionArgs(root, fs)
	if n := fs.NArg(); n < c.Least || n > c.Most {
		return command.Usagef("%s: usage: kvorum %s %s", command.Given(n), c.Name, c.Args)
	}
	if s.Output != "" && s.Output != "json" && s.Output != "table" {
		return command.Usagef("--output %s: want json or table", s.Output)
	}
	if s.Timeout <= 0 {
		return command.Usagef("--timeout %s: want more than 0", s.Timeout)
	}
	if err := checkRequired(c, fs.Args()); err != nil {
		return err
	}
	warnOfSlips(s, c, line)
	s.Transfers = slices.Contains(command.TransferCommands, c.Name)
	err := command.ExplainInterruption(ctx, c.Run(ctx, s, fs.Args()))
	if c.ReadsAll {
		return command.ExplainDenied(ctx, s, c.Name, fs.Args(), err)
	}
	return err
}

// devCommand runs a cluster on this machine; it parses its own flags.
func devCommand() *command.Command {
	return &command.Command{
		Name: "dev", Summary: "run a local cluster", Local: true, Signals: true,
		Example: "kvorum dev --nodes 3",
		Details: dev.About, Flags: dev.Flags(),
		Run: func(ctx context.Context, s *command.Session, args []string) error {
			if code := dev.Main(ctx, args, s.Out, s.Err); code != ExitOK {
				return command.ExitCode(code)
			}
			return nil
		},
	}
}

func versionCommand() *command.Command {
	return &command.Command{
		Name: "version", Summary: "print the version",
		Example: "kvorum version",
		Run: func(_ context.Context, s *command.Session, _ []string) error {
			_, err := fmt.Fprintln(s.Out, "kvorum", svc.ProgramVersion())
			return err
		},
	}
}
