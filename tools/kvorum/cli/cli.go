package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/supervisor"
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
	args           []string // all of the command line
	connectionArgs []string // its flags that select the cluster and the user
	server         string
	timeout        time.Duration
	timeoutGiven   bool // it is exact: see client.Timeout
	transfers      bool // the command shows its progress: see showProgress
	output         string
	login          login
	width          int // of the terminal that Out is, 0 where it is none
	// errTerminal: Err is a terminal.
	errTerminal bool
	client      *client.Client // nil until connect
	certs       *certs.Source  // of that client; nil without TLS files
	passwords   passwords
	alone       bool // the command reads what one node has, without a quorum
}

// command is one of kvorum's commands.
type command struct {
	name, args, summary string
	alias               string // another name, "" for none
	details             string // for its help
	example             string // command lines; the first one also appears in the list of commands
	least, most         int    // positional arguments
	programAt           int    // the argument with which its COMMAND begins; 0 if it runs none, or the position varies
	flags               *pflag.FlagSet
	local               bool // takes no global flags
	signals             bool // sees to signals itself; the context of all others ends with the first
	readsAll            bool // reads all keys unless it is given some
	lenient             bool // a flag of another verb is only a warning, because a release accepted it
	lenientDefaults     bool // likewise, but only if it is given its default value
	verbs               []verb
	run                 runFunc
}

// runFunc runs a command with its positional arguments.
type runFunc func(ctx context.Context, s *session, args []string) error

// exitCode carries the exit code of kvorum dev, or of a command under a lock.
type exitCode = supervisor.ExitCode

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
	fs.DurationVar(&s.timeout, "timeout", s.timeout, "timeout of each request, including retries; the default is extended while data moves")
	fs.StringVarP(&s.output, "output", "o", s.output, "output `format`: json or table")
	s.login.flags(fs)
	fs.Lookup("user").DefValue, _, _ = strings.Cut(s.login.user, ":") // without the password
	return fs
}

// names returns the name and the alias of a command, separated by |.
func (c *command) names() string { return strings.TrimSuffix(c.name+"|"+c.alias, "|") }

// group is the commands for one task.
type group struct {
	title    string
	commands []*command
}

func commandsOf(groups []group) (all []*command) {
	for _, g := range groups {
		all = append(all, g.commands...)
	}
	return all
}
