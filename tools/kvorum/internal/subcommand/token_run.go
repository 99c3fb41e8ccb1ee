package subcommand

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// tokenCommandTimeout bounds one run of the command.
	tokenCommandTimeout = 30 * time.Second
	// tokenOutputDelay is how long the command's background processes may keep its output open.
	tokenOutputDelay = time.Second
	// tokenErrorBytesMax bounds the part of the command's error output that is shown.
	tokenErrorBytesMax = 1 << 10
)

// tokenWrapper is a shell script that runs the command, and writes its exit code to descriptor 3. Waiting for the process is not
// reliable for that, because under kvorum lock a supervisor.Job reaps all children.
const tokenWrapper = `/bin/sh -c "$1" 3>&-; printf %d $? >&3`

// runTokenCommand returns the output of a shell command, which gets no input.
func runTokenCommand(ctx context.Context, command string, env []string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, tokenCommandTimeout, fmt.Errorf("the command has not finished within %v", tokenCommandTimeout))
	defer cancel()
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	stdout, stderr := &headWriter{max: 2 * api.MaxTokenBytes}, &headWriter{max: tokenErrorBytesMax}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", tokenWrapper, "sh", command)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles, cmd.WaitDelay = env, stdout, stderr, []*os.File{w}, tokenOutputDelay
	// Run the token command without a terminal, so that a prompt fails instead of waiting for the terminal that a supervised
	// command uses.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	failure := cmd.Run()
	_ = w.Close()
	code, err := io.ReadAll(r)
	switch {
	case string(code) == "0" && len(bytes.TrimSpace(stdout.text)) > 0:
		return input.DecodeText(stdout.text)
	case string(code) == "0": // a pipeline also exits with 0 if only its first part has failed
		err = errors.New("the command has printed no token")
	case len(code) > 0:
		err = fmt.Errorf("the command has exited with code %s", code)
	default:
		err = cmp.Or(context.Cause(ctx), failure, err, errors.New("the command was ended"))
	}
	if said := strings.Fields(string(stderr.text)); len(said) > 0 {
		err = fmt.Errorf("%w: %s", err, strings.Join(said, " "))
	}
	return nil, err
}

// headWriter keeps the beginning of what is written to it.
type headWriter struct {
	text []byte
	max  int
}

func (h *headWriter) Write(p []byte) (int, error) {
	h.text = append(h.text, p[:min(len(p), h.max-len(h.text))]...)
	return len(p), nil
}
