package keys

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// commandGrace is how long the command of a watch has to exit after SIGTERM.
const commandGrace = 5 * time.Second

// eventHandler returns a function that prints an event, or runs a command for it.
func eventHandler(ctx context.Context, s *command.Session, program []string) (func(client.Event) error, error) {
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
		if err := cmd.Run(); err != nil && ctx.Err() == nil {
			s.Logf("the command failed for %s at revision %d: %v", command.KeyText(e.KV.Key), e.Position.Revision, err)
		}
		return ctx.Err()
	}, nil
}
