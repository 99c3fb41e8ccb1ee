package token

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

	"github.com/kvorum/kvorum/internal/input/textfile"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// runTimeout bounds one run of the command.
	runTimeout = 30 * time.Second
	// outputDelay is how long the command's background processes may keep its output open.
	outputDelay = time.Second
	// errorBytesMax bounds the part of the command's error output that is shown.
	errorBytesMax = 1 << 10
)

// wrapper is a shell script that runs the command, and writes its exit code to descriptor 3. Waiting for the process is not
// reliable for that, because under kvorum lock a supervisor.Job reaps all children.
const wrapper = `/bin/sh -c "$1" 3>&-; printf %d $? >&3`

// run returns the output of a shell command, which gets no input.
func run(ctx context.Context, command string, env []string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, runTimeout, fmt.Errorf("the command has not finished within %v", runTimeout))
	defer cancel()
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	stdout, stderr := &head{max: 2 * api.MaxTokenBytes}, &head{max: errorBytesMax}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", wrapper, "sh", command)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles, cmd.WaitDelay = env, stdout, stderr, []*os.File{w}, outputDelay
	// Run the token command without a terminal, so that a prompt fails instead of waiting for the terminal that a supervised
	// command uses.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	failure := cmd.Run()
	_ = w.Close()
	code, err := io.ReadAll(r)
	switch {
	case string(code) == "0" && len(bytes.TrimSpace(stdout.text)) > 0:
		return textfile.Decode(stdout.text)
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

// head keeps the beginning of what is written to it.
type head struct {
	text []byte
	max  int
}

func (h *head) Write(p []byte) (int, error) {
	h.text = append(h.text, p[:min(len(p), h.max-len(h.text))]...)
	return len(p), nil
}
