package supervisor

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A job reaps and signals all children of this process, so no test here may run in parallel.

// shell is a running script. In it, `read x <&3` blocks until the test has ended, so that no process
// outlives a test that fails.
type shell struct {
	*Job
	t      *testing.T
	output *bufio.Reader
}

// startShell starts a script with Start or Relay.Start, and waits until that prints "ready".
func startShell(t *testing.T, start func(*exec.Cmd, io.Writer) (*Job, error), script string) shell {
	t.Helper()
	output, stdout, err := os.Pipe()
	must.OK(t, err)
	blocker, release, err := os.Pipe()
	must.OK(t, err)
	must.OK(t, output.SetReadDeadline(time.Now().Add(2*time.Minute)))
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdout, cmd.ExtraFiles = stdout, []*os.File{blocker}
	s := shell{must.In(t).Get(start(cmd, io.Discard)), t, bufio.NewReader(output)}
	stdout.Close()
	blocker.Close()
	t.Cleanup(func() {
		release.Close()
		<-s.childless
		output.Close()
	})
	s.expectLine("ready")
	return s
}

func (s shell) expectLine(want string) {
	s.t.Helper()
	line, err := s.output.ReadString('\n')
	if line != want+"\n" {
		s.t.Fatalf("the script printed %q (%v), want %q", line, err, want)
	}
}

// expectEnd checks that all processes have exited, and what they printed last.
func (s shell) expectEnd(want string) {
	s.t.Helper()
	if !s.finished() {
		s.t.Fatal("a process is still running")
	}
	rest := strings.TrimSpace(string(must.In(s.t).Get(io.ReadAll(s.output))))
	if rest != want {
		s.t.Errorf("the script printed %q, want %q", rest, want)
	}
}

// cleansUp is a command that prints "cleaned" when it gets SIGTERM. Unlike read, wait cannot miss a
// signal that arrives just before it blocks.
const cleansUp = `sh -c 'trap "echo cleaned; exit" TERM; (echo ready; read x <&3) & wait'`

func TestFinishReturnsTheExitCodeOfAShell(t *testing.T) {
	for script, want := range map[string]error{"true": nil, "exit 7": ExitCode(7), "kill -KILL $$": ExitCode(137)} {
		t.Run(script, func(t *testing.T) {
			s := startShell(t, Start, "echo ready; "+script)
			<-s.childless
			background, err := s.Finish(false)
			if err != want || background {
				t.Errorf("Finish returns %v and %v, want %v", background, err, want)
			}
		})
	}
}

func TestStopReachesAnOrphanInItsOwnSession(t *testing.T) {
	s := startShell(t, Start, "setsid "+cleansUp+" &")
	<-s.Exited()
	s.stop(time.Minute)
	s.expectEnd("cleaned")
}

func TestStopWakesAStoppedCommand(t *testing.T) {
	s := startShell(t, Start, "exec "+cleansUp)
	s.signalCommand(syscall.SIGSTOP)
	s.stop(time.Minute)
	s.expectEnd("cleaned")
}

func TestStopKillsWhatIgnoresSIGTERM(t *testing.T) {
	const stubborn = `trap "" TERM; (echo ready; read x <&3) & read x <&3`
	for name, stop := range map[string]func(*Job){
		"after the grace period": func(j *Job) { j.stop(pollInterval) },
		"when it is urgent": func(j *Job) {
			j.Urgent = func() bool { return true }
			j.stop(time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShell(t, Start, stubborn)
			stop(s.Job)
			s.expectEnd("")
			if _, err := s.Finish(false); err != ExitCode(137) {
				t.Errorf("the command ended with %v", err)
			}
		})
	}
}

func TestBackgroundProcessesOutliveOnlyAnUninterruptedCommand(t *testing.T) {
	s := startShell(t, Start, "(read x <&3) & echo ready")
	<-s.Exited()
	background, err := s.Finish(false)
	if !background || err != nil || s.finished() {
		t.Fatalf("after a normal exit, Finish returns %v and %v", background, err)
	}
	background, err = s.Finish(true)
	if background || err != nil {
		t.Errorf("after an interruption, Finish returns %v and %v", background, err)
	}
	s.expectEnd("")
}

// newTestRelay returns a relay that handles no real signals.
func newTestRelay(t *testing.T) *Relay {
	r := &Relay{stopTimeout: time.Minute}
	r.stopping, r.stop = context.WithCancel(t.Context())
	return r
}

func TestRelaySignalsOnlyTheCommand(t *testing.T) {
	r := newTestRelay(t)
	// The command's child would die of SIGUSR1, and report SIGTERM, before the command has exited.
	s := startShell(t, r.Start, `trap "echo usr1" USR1; trap "echo usr2" USR2; trap "echo command; exit 3" TERM; `+
		cleansUp+` & while ! wait $!; do :; done`)
	r.deliver(syscall.SIGUSR2, true) // the command is said to have got this one with its process group
	r.deliver(syscall.SIGUSR1, false)
	s.expectLine("usr1")
	r.stop()
	if err := r.Finish(); err != ExitCode(3) {
		t.Errorf("the command ended with %v", err)
	}
	s.expectEnd("command\ncleaned")
}

func TestRelayStopsOnlyForSignalsThatNoCommandCanTake(t *testing.T) {
	exited := &Job{exited: make(chan struct{})} // it has no process, and so gets no signal
	close(exited.exited)
	for name, c := range map[string]struct {
		job        *Job
		restarting bool
		signal     syscall.Signal
		stops      bool
	}{
		"SIGINT before the first start":  {nil, false, syscall.SIGINT, true},
		"SIGHUP before the first start":  {nil, false, syscall.SIGHUP, true},
		"SIGUSR1 before the first start": {nil, false, syscall.SIGUSR1, false},
		"SIGINT with a command":          {exited, false, syscall.SIGINT, false},
		"SIGINT during a restart":        {exited, true, syscall.SIGINT, true},
		"SIGHUP during a restart":        {exited, true, syscall.SIGHUP, false},
	} {
		r := newTestRelay(t)
		r.job, r.restarting = c.job, c.restarting
		r.deliver(c.signal, true)
		stops := r.stopping.Err() != nil
		if stops != c.stops {
			t.Errorf("%s: the relay stops: %v", name, stops)
		}
	}
}
