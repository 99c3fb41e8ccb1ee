// Package hook runs the shell commands that users give as --check and --reload. Data reaches
// them through files and environment variables, never through the command line.
package hook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// maxOutputBytes bounds the output that an error quotes.
const maxOutputBytes = 2048

// wrapper is a shell script that runs the command and reports its exit code through a pipe. wait(2) cannot reliably get the exit
// code, because a supervisor.Job reaps all children of this process.
const wrapper = `/bin/sh -c "$1" 3>&-; echo $? >&3`

// Command is a line for /bin/sh. An empty line succeeds without running anything.
type Command struct {
	Name    string // for messages
	Line    string
	Timeout time.Duration
	// Output, if set, becomes the command's stdout and stderr. A daemon that the command starts inherits this file, and can write
	// to it after this process has ended. Without Output, the output is captured in a temporary file, to be quoted in an error.
	Output *os.File
	// If Logf is set, the temporary file with the captured output is kept while a daemon still has it open, and Logf reports its
	// name.
	Logf func(format string, args ...any)
}

// Run runs the command with additional variables. Its process group is killed after the
// timeout or when ctx ends.
func (c Command) Run(ctx context.Context, env ...string) error {
	if c.Line == "" {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("killed after %v", c.Timeout))
	defer cancel()
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", wrapper, "sh", c.Line)
	cmd.Env, cmd.ExtraFiles = append(os.Environ(), env...), []*os.File{w}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	var captured *os.File
	if c.Output != nil {
		cmd.Stdout, cmd.Stderr = c.Output, c.Output
	} else if captured, err = c.capture(); err == nil {
		defer c.release(captured)
		cmd.Stdout, cmd.Stderr = captured, captured
	}
	err = cmd.Run()
	w.Close()
	var code int
	switch _, missing := fmt.Fscan(r, &code); {
	case missing == nil && code == 0:
		return nil
	case missing == nil:
		err = fmt.Errorf("exit code %d", code)
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case err == nil:
		err = missing
	}
	return &Error{Name: c.Name, ExitCode: code, cause: err, output: tail(captured)}
}

// Error is the failure of a Command.
type Error struct {
	Name     string // of the Command
	ExitCode int    // 0 if the command has not exited by itself
	cause    error
	output   []byte
}

func (e *Error) Error() string {
	if len(e.output) > 0 {
		return fmt.Sprintf("%s failed: %v: %q", e.Name, e.cause, e.output)
	}
	return fmt.Sprintf("%s failed: %v", e.Name, e.cause)
}

func (e *Error) Unwrap() error { return e.cause }

// capture creates the file for the output. It is not a pipe, because the command may leave a
// process behind that keeps writing to it.
func (c Command) capture() (*os.File, error) {
	f, err := os.CreateTemp("", "kvorum-output")
	switch {
	case err != nil:
	case c.Logf == nil:
		_ = os.Remove(f.Name()) // the open file stays readable
	default:
		// Every process that inherits the file shares this lock, so the lock lasts until the last such process closes the file.
		_ = tryLock(f) // if the file system has no locks, release removes the file
	}
	return f, err
}

// release closes the file of capture, and removes it unless a daemon still writes to it.
func (c Command) release(captured *os.File) {
	captured.Close()
	if c.Logf == nil {
		return
	}
	f, err := os.Open(captured.Name())
	if err != nil {
		return
	}
	defer f.Close()
	if errors.Is(tryLock(f), syscall.EWOULDBLOCK) {
		c.Logf("%s has left a process running, whose output goes to %s", c.Name, f.Name())
		return
	}
	_ = os.Remove(f.Name()) // it is only a temporary file
}

func tryLock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// tail returns the last maxOutputBytes of f, or nil if f is nil or cannot be read.
func tail(f *os.File) []byte {
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	text, _ := io.ReadAll(io.NewSectionReader(f, max(info.Size()-maxOutputBytes, 0), maxOutputBytes))
	return bytes.TrimSpace(text)
}
