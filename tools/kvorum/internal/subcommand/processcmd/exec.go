package processcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// waitInterval is the pause between the attempts of exec --wait.
const waitInterval = 500 * time.Millisecond

// execution is a run of kvorum exec.
type execution struct {
	envvar.Environment
	session           *subcommand.Session
	wait, stopTimeout time.Duration
	reportKey         string
	reporter          *reporter // nil without --report
}

// ExecCommand returns kvorum exec.
func ExecCommand() *subcommand.Command {
	e := &execution{}
	fs := subcommand.FlagSet()
	restart := fs.Bool("restart", false, "restart the command when its variables change")
	fs.DurationVar(&e.wait, "wait", 0, "how long to wait at the start for the cluster, and for keys below each PREFIX")
	stopTimeoutFlag(fs, &e.stopTimeout)
	fs.BoolVar(&e.AllowEmpty, "allow-empty", false, "accept a prefix without keys")
	reportFlag(fs, &e.reportKey)
	subcommand.VariableFlags(fs, &e.Rules)
	guard := subcommand.NewNameGuard(fs)
	return &subcommand.Command{
		Name: "exec", Args: "PREFIX... -- COMMAND [ARGUMENT...]", Summary: "run a command with keys as its environment", Least: 2, Most: 1 << 20, ProgramAt: 1, Flags: fs, Signals: true,
		Example: "kvorum exec /app/ -- ./server\n" +
			"kvorum exec /common/ /app/ --wait 5m --restart -- ./server",
		Details: "With the PREFIX /app/, the key /app/db/host is DB_HOST. All keys are read at one revision, and a later PREFIX overrides an\n" +
			"earlier one. Keys for PATH, LD_* and other variables that decide which code runs are ignored with a warning.\n\n" +
			"With --restart, the command keeps running while the keys cannot be read or passed to it. When it exits by itself, so does\n" +
			"kvorum, with its exit code.\n\n" + signalHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			e.session, e.Logf = s, s.Logf
			switch err := e.setArguments(args, guard); {
			case err != nil:
				return err
			case e.wait < 0 || e.stopTimeout <= 0:
				return subcommand.Usagef("--wait must not be negative, and --stop-timeout must be more than 0")
			case e.reportKey != "" && !*restart:
				return subcommand.Usagef("--report needs --restart: without it, kvorum ends when the command starts")
			case !*restart:
				return e.once(ctx)
			case !supervisor.IsSupervisor():
				return supervisor.SpawnRelay(ctx, s.Args, s.In, s.Out, s.Err)
			}
			return e.restarting(ctx)
		},
	}
}

// setArguments splits the arguments into prefixes and the command. After a single prefix, "--" is optional, and a later "--" then
// belongs to the command's own arguments.
func (e *execution) setArguments(args []string, guard *subcommand.NameGuard) error {
	prefixes, _ := e.session.SplitCommand(args)
	if n := len(prefixes); n == 0 || !slices.Contains(e.session.Args, "--") || (n > 1 && IsProgram(prefixes[1])) {
		prefixes = args[:1]
	}
	e.Command = args[len(prefixes):]
	if len(e.Command) == 0 || strings.HasSuffix(e.Command[0], "/") {
		return subcommand.Usagef("COMMAND is missing: usage: kvorum exec PREFIX... -- COMMAND [ARGUMENT...]")
	}
	for _, arg := range prefixes {
		prefix, err := guard.PrefixOf(arg)
		if err != nil {
			return err
		}
		e.Prefixes = append(e.Prefixes, prefix)
	}
	return nil
}

// IsProgram reports whether name can be executed.
func IsProgram(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil
}

// first returns the variables with which the command starts. It retries for up to --wait while the cluster is unavailable or a
// prefix is empty.
func (e *execution) first(ctx context.Context) (envvar.Update, error) {
	s := e.session
	for deadline, logged := time.Now().Add(e.wait), ""; ; {
		update, err := e.read(ctx)
		empty, isEmpty := errors.AsType[*envvar.EmptyError](err)
		if isEmpty {
			err = fmt.Errorf("%w%s", err, subcommand.SelectionOf(empty.Prefix, true).Hint(ctx, subcommand.LocalKeys(s.Client)))
		}
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return update, subcommand.ErrInterrupted
		case err == nil, !time.Now().Before(deadline), !isEmpty && !kind.Retryable() && kind != api.KindCompacted:
			return update, err
		case subcommand.OneLine(err) != logged:
			logged = subcommand.OneLine(err)
			s.Logf("waiting: %s", logged)
		}
		wait.Sleep(ctx, waitInterval)
	}
}

func (e *execution) read(ctx context.Context) (update envvar.Update, err error) {
	c, err := e.connect(ctx)
	if err != nil {
		return update, err
	}
	if update.Keys, err = keyset.Read(ctx, c, e.Prefixes); err != nil {
		return update, err
	}
	update.Variables, err = e.Of(update.Keys)
	return update, err
}

// connect replaces the session's connection.
func (e *execution) connect(ctx context.Context) (*client.Client, error) {
	s := e.session
	if s.Client != nil {
		s.Client.Close()
	}
	c, err := s.Connect(ctx, client.OnWatchSilence(subcommand.SilentAfter, s.LogWatchSilence))
	if err == nil {
		e.reporter.use(c)
	}
	return c, err
}

// once replaces this process with the command.
func (e *execution) once(ctx context.Context) error {
	ctx, stop := subcommand.Interruptible(ctx)
	defer stop()
	update, err := e.first(ctx)
	if err != nil {
		return err
	}
	e.session.Client.Close()
	path, err := exec.LookPath(e.Command[0])
	if err == nil {
		err = syscall.Exec(path, e.Command, envvar.Merge(os.Environ(), update.Variables))
	}
	return fmt.Errorf("cannot start the command: %w", err)
}
