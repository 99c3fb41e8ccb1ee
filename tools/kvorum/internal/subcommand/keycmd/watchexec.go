package keycmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// commandGrace is how long the command of a watch has to exit after SIGTERM.
const commandGrace = 5 * time.Second

// commandFailure ends a watch, so that no change stays unhandled. The command is not repeated, because it may not be idempotent.
type commandFailure struct {
	event client.Event
	cause error
}

func (f *commandFailure) Error() string {
	return fmt.Sprintf("the command failed for %s at revision %d: %v", subcommand.KeyText(f.event.KV.Key), f.event.Position.Revision, f.cause)
}

// withResumeHint adds how to continue a watch that began at revision from, after the current keys if initial is set.
func (f *commandFailure) withResumeHint(initial bool, from int64) error {
	switch revision := f.event.Position.Revision; {
	case !initial:
		return fmt.Errorf("%w; to resume, repeat the watch with --from %d", f, revision)
	case revision >= from:
		return fmt.Errorf("%w; to resume, repeat the watch with --from %d in place of --initial", f, revision)
	}
	return fmt.Errorf("%w; to resume, repeat the watch with --initial", f)
}

// eventHandler returns a function that prints an event, or runs a command for it.
func eventHandler(ctx context.Context, s *subcommand.Session, program []string) (func(client.Event) error, error) {
	if len(program) == 0 {
		return s.PrintEvent, nil
	}
	if _, err := exec.LookPath(program[0]); err != nil {
		return nil, fmt.Errorf("cannot start the command: %w", err)
	}
	return func(e client.Event) error {
		cmd := exec.CommandContext(ctx, program[0], program[1:]...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(e.KV.Value), s.Out, s.Err
		cmd.Env = append(os.Environ(), "KVORUM_EVENT="+changelog.Kind(e), "KVORUM_KEY="+e.KV.Key, fmt.Sprint("KVORUM_REVISION=", e.Position.Revision))
		cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, commandGrace
		// ErrWaitDelay means that the command has succeeded, and left a background process that still has its streams.
		if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) && ctx.Err() == nil {
			return &commandFailure{e, err}
		}
		return ctx.Err()
	}, nil
}
