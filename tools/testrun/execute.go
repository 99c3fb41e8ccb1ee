package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// largeHeap saves compilers, linters and unit tests up to a fifth of their CPU time. It must not reach
// the programs under test, because it turns off their own tuning of the garbage collector.
const largeHeap = "GOGC=300"

// errStopped means that a deadline or a signal has ended a step, which is not its failure.
var errStopped = errors.New("stopped before its end")

// shell prepares the script of a step, in a process group of its own.
func (j *job) shell(ctx context.Context, s step, args ...string) *exec.Cmd {
	script := `have() { for program; do command -v "$program" >/dev/null || return 1; done; }` + "\n"
	for _, name := range j.phase.needs {
		script += fmt.Sprintf("[ ! -e %s ] || . %[1]s\n", `"$TESTRUN_WORK/`+name+`.env"`)
	}
	if s.env != "" {
		script += "export " + s.env + "\n"
	}
	argv := append([]string{"sh", "-euc", script + s.script, j.phase.name}, args...)
	if j.phase.slots == 0 {
		argv = append([]string{"env", largeHeap, "nice", "-n", "19"}, argv...)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), fmt.Sprint("KVORUM_TEST_SEED=", j.seed), "MAKEFLAGS=--no-print-directory",
		"TESTRUN_EVIDENCE="+j.evidence, "TESTRUN_WORK="+j.work, "TESTRUN_EXPORTS="+filepath.Join(j.work, j.phase.name+".env"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// execute runs the script of a step, passes its output to read, and ends all processes that it has left.
//
// At a deadline, only the script's own process is killed at first. If that is go test, it can no longer
// report the tests that fail because their servers are killed.
func (j *job) execute(ctx context.Context, s step, read func(io.Reader) error, args ...string) error {
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	cmd, mark := j.shell(limited, s, args...), "TESTRUN_"+rand.Text()+"=1"
	cmd.Env = append(cmd.Env, mark)
	if _, ok := ctx.Deadline(); ok || s.ownTemp { // killed tests do not remove their files
		tmp, err := os.MkdirTemp("", "kv")
		if err = errors.Join(err, os.Chmod(tmp, 0o755)); err != nil { // some tests run programs as another user
			return err
		}
		defer func() { _ = removeTree(tmp) }()
		cmd.Env = append(cmd.Env, "TMPDIR="+tmp)
	}
	output, input, err := os.Pipe()
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = input, input
	done := make(chan error)
	go func() {
		err := read(output)
		output.Close() // after an error, the script must not block on the pipe
		done <- err
	}()
	err = cmd.Run()
	if state := cmd.ProcessState; ctx.Err() != nil && (state == nil || !state.Exited() || state.Success() && err != nil) {
		err = errStopped
	} else if err != nil && ctx.Err() == nil && limited.Err() != nil {
		err = fmt.Errorf("no end after %v", stepTimeout)
	}
	if state := cmd.ProcessState; state != nil {
		j.cpu += state.UserTime() + state.SystemTime()
		killDescendants(state.Pid(), mark)
	}
	input.Close()
	_ = output.SetReadDeadline(time.Now().Add(time.Minute)) // in case an unknown descendant still has the pipe
	return errors.Join(err, <-done)
}
