package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/supervisor"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
)

func execCommand() *command {
	e := &envvar.Environment{}
	fs := flagSet()
	restart := fs.Bool("restart", false, "restart the command when its variables change")
	fs.BoolVar(&e.AllowEmpty, "allow-empty", false, "accept a prefix without keys")
	fs.StringSliceVar(&e.Allowed, "allow-variable", nil, "let a key set the protected variable `NAME`, such as PATH; repeatable")
	return &command{
		name: "exec", args: "PREFIX -- COMMAND [ARGUMENT...]", summary: "run a command with keys as its environment", least: 2, most: 1 << 20, flags: fs, signals: true,
		example: "kvorum exec /app/ -- ./server",
		details: "With the PREFIX /app/, the key /app/db/host is DB_HOST. All keys are read at one revision. Keys for PATH, LD_* and other\n" +
			"variables that decide which code runs are ignored with a warning.\n\n" +
			"For a restart, the command and its descendants get SIGTERM, and SIGKILL 5 s later. It keeps running while the cluster is\n" +
			"unreachable, the prefix is empty, or a key cannot be a variable. When it exits by itself, so does kvorum, with its exit code.",
		run: func(ctx context.Context, s *session, args []string) (err error) {
			e.Logf = s.logf
			if e.Prefix, err = prefixOf(args[0]); err != nil {
				return err
			}
			switch {
			case !*restart:
				return execOnce(ctx, s, e, args[1:])
			case !supervisor.IsSupervisor():
				return supervisor.Spawn(ctx, s.args, s.In, s.Out, s.Err)
			}
			return execRestarting(ctx, s, e, args[1:])
		},
	}
}

// execOnce replaces this process with the command.
func execOnce(ctx context.Context, s *session, e *envvar.Environment, command []string) error {
	ctx, stop := interruptible(ctx)
	defer stop()
	snapshot, err := s.readPrefix(ctx, e.Prefix)
	if err != nil {
		return err
	}
	env, err := e.Of(snapshot)
	if err != nil {
		return err
	}
	s.client.Close()
	path, err := exec.LookPath(command[0])
	if err == nil {
		err = syscall.Exec(path, command, envvar.Merge(os.Environ(), env))
	}
	return fmt.Errorf("cannot start the command: %w", err)
}

// execRestarting runs in the supervisor process.
func execRestarting(ctx context.Context, s *session, e *envvar.Environment, command []string) error {
	waiting, running := supervisor.Listen(ctx)
	following, stop := context.WithCancel(running)
	defer stop()
	started := context.AfterFunc(waiting, stop) // after the start, Ctrl-C is the command's
	view, err := s.viewPrefix(following, e.Prefix)
	if !started() {
		return errInterrupted
	} else if err != nil {
		return err
	}
	snapshot := view.Snapshot()
	env, err := e.Of(snapshot)
	if err != nil {
		return err
	}
	updates := e.Follow(following, view, snapshot)
	for {
		job, err := s.startJob(command, env)
		if err != nil {
			return err
		}
		env = awaitChange(running, job, env, updates)
		if env != nil {
			s.logf("the variables have changed: restarting the command")
		}
		if env != nil || running.Err() != nil {
			job.Stop()
		}
		if env == nil || running.Err() != nil {
			_, err := job.Finish(waiting.Err() != nil)
			return err
		}
		select {
		case env = <-updates: // while the command was stopping
		default:
		}
	}
}

// awaitChange returns other variables than env, or nil if the command or ctx ends first.
func awaitChange(ctx context.Context, job *supervisor.Job, env []string, updates <-chan []string) []string {
	for {
		select {
		case next := <-updates:
			if !slices.Equal(next, env) {
				return append([]string{}, next...)
			}
		case <-job.Exited():
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// startJob starts a supervised command with additional variables.
func (s *session) startJob(command, env []string) (*supervisor.Job, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = s.In, s.Out, s.Err
	cmd.Env = envvar.Merge(os.Environ(), env)
	job, err := supervisor.Start(cmd, s.Err)
	if err != nil {
		return nil, fmt.Errorf("cannot start the command: %w", err)
	}
	return job, nil
}
