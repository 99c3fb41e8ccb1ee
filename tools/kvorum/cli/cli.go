package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flagvalue"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/supervisor"
	"github.com/kvorum/kvorum/tools/kvorum/dev"
)

// Exit codes.
const (
	ExitOK    = svc.ExitOK
	ExitError = svc.ExitFailure
	ExitUsage = svc.ExitUsage
	// ExitNo is the answer "no": the key, lease or user does not exist, or a condition
	// did not hold.
	ExitNo = 3
)

const (
	serverVariable = "KVORUM_SERVER"
	natsVariable   = "NATS_URL" // as the nats command line has it
	defaultServers = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224"
)

// errNo ends a command with ExitNo that has printed its answer.
var errNo = errors.New("no")

// Streams are what a process has.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// session is one run of one command.
type session struct {
	Streams
	args    []string // all of the command line
	server  string
	timeout time.Duration
	output  string
	login   login
	width   int // of the terminal that Out is, 0 where it is none
	// errTerminal: Err is a terminal.
	errTerminal bool
	client      *client.Client // nil until connect
	passwords   passwords
	alone       bool // a backup is of what one node has, without a quorum
}

// command is one of kvorum's commands.
type command struct {
	name, args, summary string
	alias               string // another name, "" for none
	details             string // for its help
	example             string // command lines; the first one also appears in the list of commands
	least, most         int    // positional arguments
	flags               *pflag.FlagSet
	local               bool // takes no global flags
	signals             bool // sees to signals itself; the context of all others ends with the first
	run                 func(ctx context.Context, s *session, args []string) error
}

// group is the commands for one task.
type group struct {
	title    string
	commands []*command
}

// groups returns all commands, in the order of the help.
func groups() []group {
	return []group{
		{"Read and write keys", []*command{noted(putCommand()), getCommand(), noted(delCommand()), listCommand(), noted(txnCommand())}},
		{"Watch and undo changes", []*command{watchCommand(), historyCommand(), logCommand(), diffCommand(), noted(revertCommand()), retainCommand()}},
		{"Manage configuration", []*command{noted(applyCommand()), dumpCommand(), syncCommand(), execCommand()}},
		{"Coordinate processes", []*command{noted(leaseCommand()), noted(lockCommand()), noted(electCommand()), noted(registerCommand())}},
		{"Operate a cluster", []*command{statusCommand(), topCommand(), memberCommand(), moveLeaderCommand(), compactCommand(), defragCommand(), natsConfigCommand()}},
		{"Back up and migrate", []*command{snapshotCommand(), importCommand(), exportCommand()}},
		{"Control access", []*command{authCommand(), userCommand(), roleCommand(), certCommand()}},
		{"Develop locally", []*command{devCommand(), completionCommand(), versionCommand()}},
	}
}

func commands() (all []*command) {
	for _, g := range groups() {
		all = append(all, g.commands...)
	}
	return all
}

// Main runs the command line args, without the program's name, and returns the
// exit code.
func Main(ctx context.Context, args []string, streams Streams) int {
	s := &session{Streams: streams, args: args}
	err := s.main(ctx, args)
	if s.client != nil {
		s.client.Close()
	}
	return s.exit(err)
}

// noes are the errors that are the answer "no".
var noes = []error{client.ErrNotFound, client.ErrLeaseNotFound, client.ErrCompareFailed, client.ErrUserNotFound, client.ErrRoleNotFound}

// exitCode carries the exit code of kvorum dev, or of a command under a lock.
type exitCode = supervisor.ExitCode

func (s *session) exit(err error) int {
	s.onScreen()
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
	if slices.ContainsFunc(noes, func(no error) bool { return errors.Is(err, no) }) {
		return ExitNo
	}
	return ExitError
}

func (s *session) main(ctx context.Context, args []string) error {
	root := s.globalFlags("kvorum")
	root.SetInterspersed(false)
	root.Usage = func() { s.help() }
	version := root.Bool("version", false, "print the version")
	if err := flagvalue.Parse(root, args); err != nil {
		return parseError("", root, err)
	}
	args = root.Args()
	switch {
	case *version:
		args = []string{"version"}
	case len(args) == 0:
		s.help()
		return &usageError{"COMMAND is missing: see the list above"}
	case args[0] == "help" && len(args) == 1:
		s.help()
		return nil
	case args[0] == "help":
		args = []string{args[1], "--help"}
	}
	for _, c := range commands() {
		if c.name == args[0] || c.alias != "" && c.alias == args[0] {
			return s.run(ctx, root, c, args[1:])
		}
	}
	return unknown("command", args[0], commandNames(), "kvorum help")
}

// run parses a command's arguments and runs it. root has the flags before the command.
func (s *session) run(ctx context.Context, root *pflag.FlagSet, c *command, args []string) error {
	if !c.signals {
		interrupted, stop := interruptible(ctx)
		defer stop()
		ctx = interrupted
		s.onScreen()
	}
	if c.local {
		return c.run(ctx, s, args)
	}
	fs := s.globalFlags("kvorum " + c.name)
	if c.flags != nil {
		fs.AddFlagSet(c.flags)
	}
	fs.Usage = func() { s.commandHelp(c) }
	if err := flagvalue.Parse(fs, numbersLast(fs, args)); err != nil {
		return parseError(c.name, fs, err)
	}
	if err := s.applyVariables(root, fs); err != nil {
		return err
	}
	if n := fs.NArg(); n < c.least || n > c.most {
		return usagef("%s: usage: kvorum %s %s", given(n), c.name, c.args)
	}
	if s.output != "" && s.output != "json" && s.output != "table" {
		return usagef("--output %s: want json or table", s.output)
	}
	if s.timeout <= 0 {
		return usagef("--timeout %s: want more than 0", s.timeout)
	}
	return c.run(ctx, s, fs.Args())
}

// interruptible returns a context that the first signal cancels. A second one terminates
// the process, except SIGHUP: both the shell and the kernel send it when a terminal closes.
func interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	signals := svc.StopSignals()
	ctx, stop := signal.NotifyContext(ctx, signals...)
	if slices.Contains(signals, os.Signal(syscall.SIGHUP)) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// globalFlags is a flag set with the flags of all commands; those given before
// the command are its defaults.
func (s *session) globalFlags(name string) *pflag.FlagSet {
	fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
	fs.SortFlags = false
	fs.SetOutput(io.Discard)
	if s.server == "" {
		s.server, s.timeout = defaultServers, client.DefaultTimeout
		s.server = cmp.Or(os.Getenv(serverVariable), os.Getenv(natsVariable), s.server)
	}
	fs.StringVar(&s.server, "server", s.server, "NATS `URLs` of the cluster, separated by commas; also $"+serverVariable+" or $"+natsVariable)
	fs.Lookup("server").DefValue = svc.RedactURLs(s.server) // it is shown
	fs.DurationVar(&s.timeout, "timeout", s.timeout, "timeout of each request, including retries")
	fs.StringVarP(&s.output, "output", "o", s.output, "output `format`: json or table")
	s.login.flags(fs)
	fs.Lookup("user").DefValue, _, _ = strings.Cut(s.login.user, ":") // without the password
	return fs
}

// connect connects to the cluster.
func (s *session) connect(ctx context.Context, opts ...client.Option) (*client.Client, error) {
	c, err := s.connectOnce(ctx, opts...)
	if errors.Is(err, client.ErrLoginFailed) && s.login.useLegacyPassword() {
		if c, err = s.connectOnce(ctx, opts...); err == nil {
			fmt.Fprintf(s.Err, "kvorum: this password was set with invisible bytes from %s, such as a byte-order mark: set it again with kvorum user passwd\n", s.login.passwordFile)
		}
	}
	return c, err
}

func (s *session) connectOnce(ctx context.Context, opts ...client.Option) (*client.Client, error) {
	connection, err := s.connectionOptions(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	defer s.noticeSilence()()
	c, err := client.Connect(ctx, s.server, slices.Concat(opts, connection, []client.Option{client.Timeout(s.timeout)})...)
	s.client = c
	if err == nil {
		s.noticeNoLeader(c)
	}
	return c, explainLogin(err)
}

// call connects and sends one message.
func (s *session) call(ctx context.Context, subject string, req, resp proto.Message) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	return c.Call(ctx, subject, req, resp)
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
