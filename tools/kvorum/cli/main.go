package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/dev"
	"github.com/kvorum/kvorum/tools/kvorum/internal/cmdline"
)

// groups returns all commands, in the order of the help.
func groups() []group {
	return []group{
		{"Read and write keys", []*command{noted(putCommand()), getCommand(), noted(editCommand()), noted(delCommand()), listCommand(), noted(incrCommand()), noted(txnCommand())}},
		{"Watch and undo changes", []*command{watchCommand(), historyCommand(), logCommand(), diffCommand(), noted(revertCommand()), retainCommand()}},
		{"Manage configuration", []*command{noted(applyCommand()), dumpCommand(), syncCommand(), execCommand()}},
		{"Coordinate processes", []*command{noted(leaseCommand()), noted(lockCommand()), noted(electCommand()), noted(registerCommand())}},
		{"Operate a cluster", []*command{statusCommand(), topCommand(), clientsCommand(), duCommand(), memberCommand(), quotaCommand(), moveLeaderCommand(), compactCommand(), defragCommand(), natsConfigCommand()}},
		{"Back up and migrate", []*command{snapshotCommand(), importCommand(), exportCommand()}},
		{"Control access", []*command{authCommand(), userCommand(), roleCommand(), certCommand()}},
		{"Develop locally", []*command{devCommand(), completionCommand(), versionCommand()}},
	}
}

func commands() []*command { return commandsOf(groups()) }

// commandNamed returns the command with a name or an alias, or nil.
func commandNamed(name string) *command {
	for _, c := range commands() {
		if c.name == name || c.alias != "" && c.alias == name {
			return c
		}
	}
	return nil
}

func commandNames() []string {
	names := []string{"help"}
	for _, c := range commands() {
		names = append(names, c.name)
		if c.alias != "" {
			names = append(names, c.alias)
		}
	}
	return names
}

// Main runs the command line args, without the program's name, and returns the
// exit code.
func Main(ctx context.Context, args []string, streams Streams) int {
	s := &session{Streams: streams, args: args}
	err := dispatch(ctx, s, args)
	if s.client != nil {
		s.client.Close()
	}
	return exitCodeOf(s, err)
}

// negativeAnswers are the errors that are the answer "no".
var negativeAnswers = []error{client.ErrNotFound, client.ErrLeaseNotFound, client.ErrCompareFailed, client.ErrUserNotFound, client.ErrRoleNotFound}

func exitCodeOf(s *session, err error) int {
	s.detectTerminals()
	var usage *usageError
	var code exitCode
	switch {
	case err == nil, errors.Is(err, pflag.ErrHelp):
		return ExitOK
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, errNo):
		return ExitNo
	case errors.As(err, &usage):
		fmt.Fprintf(s.Err, "kvorum: %s\n", svc.RedactText(oneLine(err)))
		return ExitUsage
	}
	fmt.Fprintf(s.Err, "kvorum: %s\n", oneLine(err))
	if slices.ContainsFunc(negativeAnswers, func(no error) bool { return errors.Is(err, no) }) {
		return ExitNo
	}
	return ExitError
}

func dispatch(ctx context.Context, s *session, args []string) error {
	root := s.globalFlags("kvorum")
	root.SetInterspersed(false)
	root.Usage = func() { help(s, groups()) }
	version := root.Bool("version", false, "print the version")
	if err := flagvalue.Parse(root, args); err != nil {
		return parseError("", root, err)
	}
	warnOfSlips(s, &command{}, root, cmdline.Split(root, args[:len(args)-root.NArg()]))
	args = root.Args()
	switch {
	case *version:
		args = []string{"version"}
	case len(args) == 0:
		help(s, groups())
		return &usageError{"COMMAND is missing: see the list above"}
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
	return unknown("command", args[0], commandNames(), "kvorum help")
}

// runCommand parses a command's arguments and runs it. root has the flags before the command.
func runCommand(ctx context.Context, s *session, root *pflag.FlagSet, c *command, args []string) error {
	if !c.signals {
		interrupted, stop := interruptible(ctx)
		defer stop()
		ctx = interrupted
		s.detectTerminals()
	}
	if c.local {
		warnOfSlips(s, c, c.flags, cmdline.Split(c.flags, args))
		return c.run(ctx, s, args)
	}
	fs := s.globalFlags("kvorum " + c.name)
	if c.flags != nil {
		fs.AddFlagSet(c.flags)
	}
	fs.Usage = func() { commandHelp(s, c) }
	line := cmdline.Split(fs, args)
	if err := checkSeparator(c, line); err != nil {
		return err
	}
	if err := flagvalue.Parse(fs, numbersLast(fs, args)); err != nil {
		return parseError(c.name, fs, err)
	}
	if err := applyVariables(s, root, fs); err != nil {
		return err
	}
	s.connectionArgs = connectionArgs(root, fs)
	if n := fs.NArg(); n < c.least || n > c.most {
		return usagef("%s: usage: kvorum %s %s", given(n), c.name, c.args)
	}
	if s.output != "" && s.output != "json" && s.output != "table" {
		return usagef("--output %s: want json or table", s.output)
	}
	if s.timeout <= 0 {
		return usagef("--timeout %s: want more than 0", s.timeout)
	}
	warnOfSlips(s, c, fs, line)
	s.transfers = slices.Contains(transferCommands, c.name)
	err := c.run(ctx, s, fs.Args())
	if c.readsAll {
		return explainDenied(ctx, s, c.name, fs.Args(), err)
	}
	return err
}

// devCommand runs a cluster on this machine; it parses its own flags.
func devCommand() *command {
	return &command{
		name: "dev", summary: "run a local cluster", local: true, signals: true,
		example: "kvorum dev --nodes 3",
		details: dev.About, flags: dev.Flags(),
		run: func(ctx context.Context, s *session, args []string) error {
			if code := dev.Main(ctx, args, s.Out, s.Err); code != ExitOK {
				return exitCode(code)
			}
			return nil
		},
	}
}

func versionCommand() *command {
	return &command{
		name: "version", summary: "print the version",
		example: "kvorum version",
		run: func(_ context.Context, s *session, _ []string) error {
			_, err := fmt.Fprintln(s.Out, "kvorum", svc.ProgramVersion())
			return err
		},
	}
}
