package subcommand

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

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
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

// The sources of the cluster's address if --server is not given.
const (
	ServerVariable = "KVORUM_SERVER"
	natsVariable   = "NATS_URL" // the variable of the nats command line
	DefaultServers = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224"
)

// ErrNo makes a command exit with ExitNo, without an error message. The command has already printed its answer.
var ErrNo = errors.New("no")

// Streams are the standard input, output and error of a command.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Session is one run of one command.
type Session struct {
	Streams
	Args           []string // the whole command line
	ConnectionArgs []string // the given flags that select the cluster and the user
	Server         string
	Timeout        time.Duration
	timeoutGiven   bool // --timeout was given, so it is never extended: see client.Timeout
	Transfers      bool // the command shows its progress: see showProgress
	Output         string
	Login          login
	Width          int // the width of the terminal, or 0 if Out is not a terminal
	// ErrTerminal says that Err is a terminal.
	ErrTerminal bool
	Client      *client.Client // nil until Connect
	Certs       *certs.Source  // the certificates of Client; nil without TLS files
	Token       *TokenSource   // nil unless the session logs in with a token
	Passwords   passwords
	Alone       bool // the command reads from a single node, without a quorum
}

// Command is one of kvorum's commands.
type Command struct {
	Name, Args, Summary string
	Alias               string // another name, "" for none
	Details             string // further text for the command's help
	Example             string // command lines; the first one also appears in the list of commands
	Least, Most         int    // the minimum and maximum number of positional arguments
	ProgramAt           int    // the index of the argument at which COMMAND begins; 0 if there is none, or its position varies
	Flags               *pflag.FlagSet
	Local               bool // takes no global flags
	Signals             bool // handles signals itself; otherwise the first signal cancels the context
	ReadsAll            bool // reads all keys unless its arguments select some
	Verbs               []Verb
	Run                 RunFunc
}

// RunFunc runs a command with its positional arguments.
type RunFunc func(ctx context.Context, s *Session, args []string) error

// ExitCode carries the exit code of kvorum dev, or of a command under a lock.
type ExitCode = supervisor.ExitCode

// Interruptible returns a context that the first stop signal cancels. A second signal terminates the process, unless it is
// SIGHUP, which both the shell and the kernel send when a terminal closes.
func Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	signals := svc.StopSignals()
	ctx, stop := signal.NotifyContext(ctx, signals...)
	if slices.Contains(signals, os.Signal(syscall.SIGHUP)) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// GlobalFlags returns a flag set with the flags that all commands share. Its defaults are the session's current values, so flags
// that were given before the command's name carry over.
func (s *Session) GlobalFlags(name string) *pflag.FlagSet {
	fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
	fs.SortFlags = false
	fs.SetOutput(io.Discard)
	if s.Server == "" {
		s.Server, s.Timeout = DefaultServers, client.DefaultTimeout
		s.Server = cmp.Or(os.Getenv(ServerVariable), os.Getenv(natsVariable), s.Server)
	}
	fs.StringVar(&s.Server, "server", s.Server, "NATS `URLs` of the cluster, separated by commas; also $"+ServerVariable+" or $"+natsVariable)
	fs.Lookup("server").DefValue = "" // it may contain credentials: see HelpFlags
	fs.DurationVar(&s.Timeout, "timeout", s.Timeout, "timeout of each request, including retries; the default is extended while data moves")
	fs.StringVarP(&s.Output, "output", "o", s.Output, "output `format`: json or table")
	s.Login.flags(fs)
	fs.Lookup("user").DefValue, _, _ = strings.Cut(s.Login.User, ":") // without the password
	fs.Lookup("token-command").DefValue = ""                          // it may contain a secret
	return fs
}

// Names returns the name and the alias of a command, separated by |.
func (c *Command) Names() string { return strings.TrimSuffix(c.Name+"|"+c.Alias, "|") }

// Group is a set of related commands, which the help lists under one title.
type Group struct {
	Title    string
	Commands []*Command
}

// All returns the commands of the groups, in their order.
func All(groups []Group) (all []*Command) {
	for _, g := range groups {
		all = append(all, g.Commands...)
	}
	return all
}

// HelpFlags returns the global flags for printing, with the default of --server but without its credentials. GlobalFlags leaves
// that out, because removing credentials would slow down the start of every command.
func (s *Session) HelpFlags(name string) *pflag.FlagSet {
	fs := s.GlobalFlags(name)
	fs.Lookup("server").DefValue = svc.RedactURLs(s.Server)
	return fs
}
