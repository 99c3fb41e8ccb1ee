package processcmd

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

const signalHelp = "Signals go to the command unchanged. To stop it, kvorum sends SIGTERM to the command alone, then to the descendants\n" +
	"that outlive it, and SIGKILL to all after --stop-timeout."

func stopTimeoutFlag(fs *pflag.FlagSet, timeout *time.Duration) {
	fs.DurationVar(timeout, "stop-timeout", 30*time.Second, "time between SIGTERM and SIGKILL when kvorum stops the command")
}

// startJob starts a supervised command with additional variables.
func startJob(s *subcommand.Session, start func(*exec.Cmd, io.Writer) (*supervisor.Job, error), command, env []string) (*supervisor.Job, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = s.In, s.Out, s.Err
	cmd.Env = envvar.Merge(os.Environ(), env)
	job, err := start(cmd, s.Err)
	if err != nil {
		return nil, fmt.Errorf("cannot start the command: %w", err)
	}
	return job, nil
}
