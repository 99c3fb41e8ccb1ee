package cli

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

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/supervisor"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// waitInterval is the pause between the attempts of exec --wait.
const waitInterval = 500 * time.Millisecond

// execution is a run of kvorum exec.
type execution struct {
	envvar.Environment
	session           *session
	wait, stopTimeout time.Duration
}

func execCommand() *command {
	e := &execution{}
	fs := flagSet()
	restart := fs.Bool("restart", false, "restart the command when its variables change")
	fs.DurationVar(&e.wait, "wait", 0, "how long to wait at the start for the cluster, and for keys below each PREFIX")
	stopTimeoutFlag(fs, &e.stopTimeout)
	fs.BoolVar(&e.AllowEmpty, "allow-empty", false, "accept a prefix without keys")
	variableFlags(fs, &e.Rules)
	return &command{
		name: "exec", args: "PREFIX... -- COMMAND [ARGUMENT...]", summary: "run a command with keys as its environment", least: 2, most: 1 << 20, programAt: 1, flags: fs, signals: true,
		example: "kvorum exec /app/ -- ./server\n" +
			"kvorum exec /common/ /app/ --wait 5m --restart -- ./server",
		details: "With the PREFIX /app/, the key /app/db/host is DB_HOST. All keys are read at one revision, and a later PREFIX overrides an\n" +
			"earlier one. Keys for PATH, LD_* and other variables that decide which code runs are ignored with a warning.\n\n" +
			"With --restart, the command keeps running while the keys cannot be read or passed to it. When it exits by itself, so does\n" +
			"kvorum, with its exit code.\n\n" + signalHelp,
		run: func(ctx context.Context, s *session, args []string) error {
			e.session, e.Logf = s, s.logf
			switch err := e.setArguments(args); {
			case err != nil:
				return err
			case e.wait < 0 || e.stopTimeout <= 0:
				return usagef("--wait must not be negative, and --stop-timeout must be more than 0")
			case !*restart:
				return e.once(ctx)
			case !supervisor.IsSupervisor():
				return supervisor.SpawnRelay(ctx, s.args, s.In, s.Out, s.Err)
			}
			return e.restarting(ctx)
		},
	}
}

// variableFlags adds the flags of commands that turn keys into variables.
func variableFlags(fs *pflag.FlagSet, rules *envvar.Rules) {
	fs.BoolVar(&rules.KeepCase, "keep-case", false, "do not convert the names of variables to upper case")
	fs.StringSliceVar(&rules.Allowed, "allow-variable", nil, "let a key set the protected variable `NAME`, such as PATH; repeatable")
}

// setArguments separates the prefixes from the command. That may follow a single prefix without
// "--", and then have one among its own arguments.
func (e *execution) setArguments(args []string) error {
	prefixes, _ := e.session.splitCommand(args)
	if n := len(prefixes); n == 0 || !slices.Contains(e.session.args, "--") || n > 1 && isProgram(prefixes[1]) {
		prefixes = args[:1]
	}
	e.Command = args[len(prefixes):]
	if len(e.Command) == 0 || strings.HasSuffix(e.Command[0], "/") {
		return usagef("COMMAND is missing: usage: kvorum exec PREFIX... -- COMMAND [ARGUMENT...]")
	}
	for _, arg := range prefixes {
		prefix, err := prefixOf(arg)
		if err != nil {
			return err
		}
		e.Prefixes = append(e.Prefixes, prefix)
	}
	return nil
}

func isProgram(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil
}

// first returns the variables with which the command starts.
func (e *execution) first(ctx context.Context) ([]string, error) {
	s := e.session
	for deadline, logged := time.Now().Add(e.wait), ""; ; {
		env, err := e.read(ctx)
		empty, isEmpty := errors.AsType[*envvar.EmptyError](err)
		if isEmpty {
			err = fmt.Errorf("%w%s", err, selectionOf(empty.Prefix, true).hint(ctx, localKeys(s.client)))
		}
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return nil, errInterrupted
		case err == nil, !time.Now().Before(deadline), !isEmpty && !kind.Retryable() && kind != api.KindCompacted:
			return env, err
		case oneLine(err) != logged:
			logged = oneLine(err)
			s.logf("waiting: %s", logged)
		}
		select {
		case <-time.After(waitInterval):
		case <-ctx.Done():
		}
	}
}

func (e *execution) read(ctx context.Context) ([]string, error) {
	c, err := e.connect(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := keyset.Read(ctx, c, e.Prefixes)
	if err != nil {
		return nil, err
	}
	return e.Of(keys)
}

// connect replaces the session's connection.
func (e *execution) connect(ctx context.Context) (*client.Client, error) {
	s := e.session
	if s.client != nil {
		s.client.Close()
	}
	return s.connect(ctx, client.OnWatchSilence(silentAfter, s.logWatchSilence))
}

// once replaces this process with the command.
func (e *execution) once(ctx context.Context) error {
	ctx, stop := interruptible(ctx)
	defer stop()
	env, err := e.first(ctx)
	if err != nil {
		return err
	}
	e.session.client.Close()
	path, err := exec.LookPath(e.Command[0])
	if err == nil {
		err = syscall.Exec(path, e.Command, envvar.Merge(os.Environ(), env))
	}
	return fmt.Errorf("cannot start the command: %w", err)
}
