// Package supervisor runs a command so that all its processes are stopped when kvorum is terminated or killed. See
// docs/internals/decisions/0020-a-lock-has-a-supervisor.md.
//
// The process that the user started is the parent. It calls Spawn, which runs the same command line again in a second process,
// the supervisor. The supervisor calls Listen, acquires what the command needs, such as a lock, and starts the command as a Job.
// The parent forwards its signals through a pipe. When the pipe closes, the parent is gone, and the supervisor stops the job
// before it releases anything.
package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
)

const (
	// variable is the environment variable that marks the supervisor. The executable can be upgraded between the starts of the
	// parent and the supervisor, so this name must never change.
	variable = "KVORUM_LOCK_KEEPER"
	// pipeFD is the supervisor's file descriptor of the pipe.
	pipeFD = 3
	// signalTimeout is how long a process waits for a signal that is already under way.
	signalTimeout = time.Second
)

// ExitCode is an error that only sets the exit code of the process.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// IsSupervisor reports whether Spawn started this process. It unsets the environment variable that marks the supervisor, so that
// the command does not inherit it, and therefore returns true only once.
func IsSupervisor() bool {
	defer os.Unsetenv(variable)
	return Marked()
}

// Marked reports what the next call of IsSupervisor will return.
func Marked() bool { return os.Getenv(variable) != "" }

// Spawn runs this program with args as the supervisor, and forwards signals to it until it
// exits. An exit code other than 0 is returned as an ExitCode.
func Spawn(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	return spawn(ctx, args, append(svc.StopSignals(), syscall.SIGQUIT), stdin, stdout, stderr)
}

// SpawnRelay is like Spawn, for a supervisor that calls NewRelay instead of Listen.
func SpawnRelay(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	return spawn(ctx, args, relayedSignals(), stdin, stdout, stderr)
}

func spawn(ctx context.Context, args []string, forwarded []os.Signal, stdin io.Reader, stdout, stderr io.Writer) error {
	program, err := os.Executable()
	if err != nil { // there is no /proc
		program = os.Args[0]
	}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer w.Close()
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, append(forwarded, syscall.SIGPIPE)...)
	defer signal.Stop(signals)
	becomeSubreaper()
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, stderr
	cmd.ExtraFiles = []*os.File{r}
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !HasTerminal()}
	err = cmd.Start()
	r.Close()
	if err != nil {
		return fmt.Errorf("cannot start the supervisor process: %w", err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	interrupted := false
	for canceled := ctx.Done(); ; {
		sig := syscall.SIGTERM
		select {
		case err := <-exited:
			if interrupted && cmd.ProcessState.ExitCode() == 128+int(syscall.SIGINT) && HasTerminal() {
				raiseInterrupt()
			}
			if state := cmd.ProcessState; state.Exited() {
				return exitError(state.Sys().(syscall.WaitStatus), err)
			}
			newJob(0, false, stderr).stop(0) // this process has inherited the killed supervisor's descendants, so stop them
			return errors.New("the supervisor process was killed: the command was terminated")
		case got := <-signals:
			sig = got.(syscall.Signal)
			interrupted = interrupted || sig == syscall.SIGINT
		case <-canceled:
			canceled = nil
		}
		_, _ = w.Write([]byte{byte(sig)}) // fails only if the supervisor has exited
	}
}

// raiseInterrupt terminates this process with SIGINT, as the command was terminated. A shell aborts a script on Ctrl-C only if
// its child died of that signal. raiseInterrupt returns if SIGINT is ignored.
func raiseInterrupt() {
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
	time.Sleep(signalTimeout)
}

// exitError converts a wait status to the exit code that a shell reports; nil for 0.
func exitError(status syscall.WaitStatus, waitErr error) error {
	switch {
	case status.Signaled():
		return ExitCode(128 + int(status.Signal()))
	case status.ExitStatus() != svc.ExitOK:
		return ExitCode(status.ExitStatus())
	case waitErr != nil: // its output could not be copied
		return ExitCode(svc.ExitFailure)
	}
	return nil
}

// Listen starts handling signals in the supervisor, and returns two contexts.
//
// Use the context waiting until the command starts. Any stop signal cancels it. If the parent process forwarded the signal, the
// context's cause is that signal's ExitCode.
//
// The context running is canceled when the job must be stopped. Keyboard signals such as Ctrl-C do not cancel it, because the
// command receives them itself, and may continue.
func Listen(ctx context.Context) (waiting, running context.Context) {
	waiting, stopWaiting := context.WithCancelCause(ctx)
	running, stopRunning := context.WithCancel(ctx)
	own := make(chan os.Signal, 16)
	signal.Notify(own, append(svc.StopSignals(), syscall.SIGQUIT, syscall.SIGPIPE, syscall.SIGTSTP)...)
	syscall.CloseOnExec(pipeFD)
	forwarded := make(chan syscall.Signal)
	go readSignals(os.NewFile(pipeFD, "signals"), forwarded)
	go func() {
		defer stopRunning()
		defer stopWaiting(nil)
		received := map[os.Signal]int{}
		for {
			select {
			case sig := <-own:
				received[sig]++
				if sig == syscall.SIGTERM || sig == syscall.SIGHUP {
					return
				}
			case sig, ok := <-forwarded:
				stopWaiting(ExitCode(128 + int(sig)))
				if !ok || (sig != syscall.SIGINT && sig != syscall.SIGQUIT) || !inParentGroup() || !sentToGroup(sig, own, received) {
					return
				}
			}
		}
	}()
	return waiting, running
}

func readSignals(r io.Reader, signals chan<- syscall.Signal) {
	defer close(signals)
	for b := make([]byte, 1); ; {
		if _, err := r.Read(b); err != nil {
			return
		}
		signals <- syscall.Signal(b[0])
	}
}

// sentToGroup reports whether a forwarded signal also reached this process directly. If
// so, it was sent to the process group, which includes the command.
func sentToGroup(sig os.Signal, own <-chan os.Signal, received map[os.Signal]int) bool {
	for timeout := time.After(signalTimeout); received[sig] == 0; {
		select {
		case got := <-own:
			received[got]++
		case <-timeout:
			return false
		}
	}
	received[sig]--
	return true
}

func inParentGroup() bool {
	group, err := syscall.Getpgid(os.Getppid())
	return err == nil && group == syscall.Getpgrp()
}

// HasTerminal reports whether the process has a controlling terminal.
func HasTerminal() bool {
	f, err := os.Open("/dev/tty")
	if err == nil {
		f.Close()
	}
	return err == nil
}
