package command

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
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
	"github.com/kvorum/kvorum/tools/kvorum/internal/token"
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

// Where the cluster is, unless --server is given.
const (
	ServerVariable = "KVORUM_SERVER"
	natsVariable   = "NATS_URL" // as the nats command line has it
	DefaultServers = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224"
)

// ErrNo ends a command with ExitNo that has printed its answer.
var ErrNo = errors.New("no")

// Streams are what a process has.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Session is one run of one command.
type Session struct {
	Streams
	Args           []string // all of the command line
	ConnectionArgs []string // its flags that select the cluster and the user
	Server         string
	Timeout        time.Duration
	timeoutGiven   bool // it is exact: see client.Timeout
	Transfers      bool // the command shows its progress: see showProgress
	Output         string
	Login          login
	Width          int // of the terminal that Out is, 0 where it is none
	// ErrTerminal: Err is a terminal.
	ErrTerminal bool
	Client      *client.Client // nil until Connect
	Certs       *certs.Source  // of that client; nil without TLS files
	Token       *token.Source  // nil unless it logs in with a token
	Passwords   passwords
	Alone       bool // the command reads what one node has, without a quorum
}

// Command is one of kvorum's commands.
type Command struct {
	Name, Args, Summary string
	Alias               string // another name, "" for none
	Details             string // for its help
	Example             string // command lines; the first one also appears in the list of commands
	Least, Most         int    // positional arguments
	ProgramAt           int    // the argument with which its COMMAND begins; 0 if it runs none, or the position varies
	Flags               *pflag.FlagSet
	Local               bool // takes no global flags
	Signals             bool // sees to signals itself; the context of all others ends with the first
	ReadsAll            bool // reads all keys unless it is given some
	Lenient             bool // a flag of another verb is only a warning, because a release accepted it
	LenientDefaults     bool // likewise, but only if it is given its default value
	Verbs               []Verb
	Run                 RunFunc
}

// RunFunc runs a command with its positional arguments.
type RunFunc func(ctx context.Context, s *Session, args []string) error

// ExitCode carries the exit code of kvorum dev, or of a command under a lock.
type ExitCode = supervisor.ExitCode

// Interruptible returns a context that the first signal cancels. A second one terminates
// the process, except SIGHUP: both the shell and the kernel send it when a terminal closes.
func Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	signals := svc.StopSignals()
	ctx, stop := signal.NotifyContext(ctx, signals...)
	if slices.Contains(signals, os.Signal(syscall.SIGHUP)) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// GlobalFlags is a flag set with the flags of all commands; those given before
// the command are its defaults.
func (s *Session) GlobalFlags(name string) *pflag.FlagSet {
	fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
	fs.SortFlags = false
	fs.SetOutput(io.Discard)
	if s.Server == "" {
		s.Server, s.Timeout = DefaultServers, client.DefaultTimeout
		s.Server = cmp.Or(os.Getenv(ServerVariable), os.Getenv(natsVariable), s.Server)
	}
	fs.StringVar(&s.Server, "server", s.Server, "NATS `URLs` of the cluster, separated by commas; also $"+ServerVariable+" or $"+natsVariable)
	fs.Lookup("server").DefValue = svc.RedactURLs(s.Server) // it is shown
	fs.DurationVar(&s.Timeout, "timeout", s.Timeout, "timeout of each request, including retries; the default is extended while data moves")
	fs.StringVarP(&s.Output, "output", "o", s.Output, "output `format`: json or table")
	s.Login.flags(fs)
	fs.Lookup("user").DefValue, _, _ = strings.Cut(s.Login.User, ":") // without the password
	fs.Lookup("token-command").DefValue = ""                          // it may contain a secret
	return fs
}

// Names returns the name and the alias of a command, separated by |.
func (c *Command) Names() string { return strings.TrimSuffix(c.Name+"|"+c.Alias, "|") }

// Group is the commands for one task.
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
