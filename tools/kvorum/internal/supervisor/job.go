package supervisor

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// gracePeriod is the time between SIGTERM and SIGKILL.
	gracePeriod = 5 * time.Second
	// lingerTimeout is how long the command's descendants, such as a filter of its output, may keep running after the command has
	// exited, before they count as background processes.
	lingerTimeout = 200 * time.Millisecond
	pollInterval  = 20 * time.Millisecond
)

// Job is a command and all its descendants. It reaps every child of this process, so a
// process runs one job at a time and cannot wait for other children meanwhile.
type Job struct {
	// Urgent, if set, ends the grace period of Stop as soon as it returns true.
	Urgent func() bool

	pid         int           // the command's process id, which is also the id of its process group if it has its own
	group       bool          // the command has its own process group
	exited      chan struct{} // closed when the command has exited and status is set
	childless   chan struct{} // closed when this process has no children left
	status      syscall.WaitStatus
	terminated  map[int]bool // processes that were sent SIGTERM
	log         io.Writer
	stopTimeout time.Duration // set by a Relay
}

// Start starts cmd, whose streams must be files. On a terminal, it stays in the shell's
// foreground process group, so that input and job control work as usual.
func Start(cmd *exec.Cmd, log io.Writer) (*Job, error) {
	becomeSubreaper()
	group := !HasTerminal()
	cmd.SysProcAttr = processAttributes(group)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return newJob(cmd.Process.Pid, group, log), nil
}

// newJob makes a job of all children of this process; pid is the command's.
func newJob(pid int, group bool, log io.Writer) *Job {
	j := &Job{pid: pid, group: group, exited: make(chan struct{}), childless: make(chan struct{}), terminated: map[int]bool{}, log: log}
	go j.reap()
	return j
}

// reap waits for all children: the command, and the orphans that this process inherits.
func (j *Job) reap() {
	defer close(j.childless)
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil:
			return
		case pid == j.pid:
			j.status = status
			close(j.exited)
		}
	}
}

// Exited is closed when the command itself has exited. Descendants may still run.
func (j *Job) Exited() <-chan struct{} { return j.exited }

// Stop sends SIGTERM to all processes of the job, and SIGKILL after 5 s. It returns when all of them have exited, so it also
// waits for processes that it is not permitted to signal, such as another user's.
//
// In the job of a Relay, the descendants get SIGTERM only after the command has exited, and
// SIGKILL follows after the relay's timeout.
func (j *Job) Stop() {
	if j.stopTimeout == 0 {
		j.stop(gracePeriod)
		return
	}
	kill := time.Now().Add(j.stopTimeout)
	j.signalCommand(syscall.SIGTERM)
	j.signalCommand(syscall.SIGCONT) // a stopped process cannot handle SIGTERM
	select {
	case <-j.exited:
	case <-time.After(j.stopTimeout):
		fmt.Fprintf(j.log, "kvorum: the command has not exited %v after SIGTERM: killing it\n", j.stopTimeout)
	}
	j.stop(time.Until(kill))
}

// signalCommand signals the command itself, unless it has exited.
func (j *Job) signalCommand(sig syscall.Signal) {
	select {
	case <-j.exited:
	default:
		_ = syscall.Kill(j.pid, sig)
	}
}

func (j *Job) stop(grace time.Duration) {
	stuck := time.AfterFunc(grace+gracePeriod, func() {
		fmt.Fprintln(j.log, "kvorum: cannot terminate a process that the command started: waiting for it to exit")
	})
	defer stuck.Stop()
	pauses := wait.Backoff{First: pollInterval, Max: 5 * pollInterval}
	for kill := time.Now().Add(grace); !j.finished(); {
		if time.Now().Before(kill) && (len(j.terminated) == 0 || j.Urgent == nil || !j.Urgent()) {
			j.terminate()
		} else {
			j.signal(syscall.SIGKILL)
		}
		select {
		case <-j.childless:
		case <-time.After(min(pauses.Next(), max(time.Until(kill), pollInterval))):
		}
	}
}

// Finish returns the command's ExitCode, or nil for 0. Call it after Exited is closed or Stop has returned. If the command was
// interrupted or died of a signal, its remaining descendants are stopped. Otherwise they keep running, and the result background
// says whether there are any.
func (j *Job) Finish(interrupted bool) (background bool, err error) {
	if !j.finished() && (j.status.Signaled() || interrupted) {
		j.Stop()
	}
	for deadline := time.Now().Add(lingerTimeout); !j.finished() && !background; time.Sleep(pollInterval) {
		background = time.Now().After(deadline)
	}
	return background, exitError(j.status, nil)
}
