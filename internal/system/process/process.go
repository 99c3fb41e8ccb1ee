// Package process finds and runs child processes for kvorum dev, tests and benchmarks, and builds the command
// lines of a cluster's members. On Linux, a child does not outlive its parent.
package process

import (
	"cmp"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Process is a program that can be started again after it has exited. Its methods may be called
// concurrently. A change of its fields takes effect at the next Start.
type Process struct {
	Path    string
	Args    []string // without the program
	LogFile string   // stdout and stderr are appended to it
	// DeathSignal is sent to the child when the parent dies. The default is SIGKILL.
	DeathSignal syscall.Signal
	// Launch, if set, replaces cmd.Start. It may adjust the command first.
	Launch func(cmd *exec.Cmd) error
	// Exited, if set, is called after each run, once Running is false.
	Exited func(*os.ProcessState)

	starting sync.Mutex
	last     atomic.Pointer[run]
}

// run is one execution of the program.
type run struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts the process unless it is running.
func (p *Process) Start() error {
	p.starting.Lock()
	defer p.starting.Unlock()
	if p.Running() {
		return nil
	}
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	r := &run{exec.Command(p.Path, p.Args...), make(chan struct{})}
	r.cmd.Stdout, r.cmd.Stderr, r.cmd.SysProcAttr = log, log, Attributes(cmp.Or(p.DeathSignal, syscall.SIGKILL))
	launch, exited, started := p.Launch, p.Exited, make(chan error)
	if launch == nil {
		launch = (*exec.Cmd).Start
	}
	go func() {
		// The kernel sends DeathSignal when the starting thread ends, so keep that thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := launch(r.cmd); err != nil {
			started <- err
			return
		}
		p.last.Store(r)
		started <- nil
		_ = r.cmd.Wait() // ProcessState has the outcome
		close(r.done)
		if exited != nil {
			exited(r.cmd.ProcessState)
		}
	}()
	return <-started
}

// Pid returns the process id of the last run, or 0 before the first.
func (p *Process) Pid() int {
	if r := p.last.Load(); r != nil {
		return r.cmd.Process.Pid
	}
	return 0
}

// State returns how the last run ended. It is nil if the process is running or was never started.
func (p *Process) State() *os.ProcessState { return p.last.Load().state() }

func (r *run) state() *os.ProcessState {
	if r == nil {
		return nil
	}
	select {
	case <-r.done:
		return r.cmd.ProcessState
	default:
		return nil
	}
}

// Running reports whether the process was started and has not exited.
func (p *Process) Running() bool {
	r := p.last.Load()
	return r != nil && r.state() == nil
}

// Signal sends a signal. It returns os.ErrProcessDone if the process is not running.
func (p *Process) Signal(s os.Signal) error {
	if r := p.last.Load(); r != nil {
		return r.cmd.Process.Signal(s)
	}
	return os.ErrProcessDone
}

// Wait reports whether the process exits within the timeout, or is not running.
func (p *Process) Wait(timeout time.Duration) bool {
	if r := p.last.Load(); r != nil && r.state() == nil {
		select {
		case <-r.done:
		case <-time.After(timeout):
			return false
		}
	}
	return true
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	if r := p.last.Load(); r != nil {
		_ = r.cmd.Process.Kill() // it may have exited
		<-r.done
	}
}

// Log returns the output of all runs, or the reason why it cannot be read.
func (p *Process) Log() string {
	b, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// Tail returns the last n lines of a log.
func Tail(log string, n int) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
