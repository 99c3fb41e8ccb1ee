package cli_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// programVariable has the test binary be kvorum.
const programVariable = "KVORUM_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) != "" {
		os.Exit(cli.Main(context.Background(), os.Args[1:], cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
	}
	// Under nohup, processes begin with SIGHUP ignored, and kvorum leaves it so.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	os.Exit(m.Run())
}

// program is kvorum as a process of its own, in a session without a terminal.
func program(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), programVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// TestNothingOutlivesTheLock: whatever ends kvorum, and wherever what the command
// started has gone, the lock is given back after the last process has ended.
func TestNothingOutlivesTheLock(t *testing.T) {
	const script = `sleep 1000 & echo $!          # in the background
		(sleep 1000 & echo $!)                    # an orphan
		setsid sh -c 'echo $$; exec sleep 1000' & # in a session of its own
		wait`
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGPIPE, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			l, pids, outlived := newLocked(t), make(chan int, 3), make(chan bool, 3)
			l.onEnd.Store(new(func() {
				for range 3 {
					outlived <- syscall.Kill(<-pids, 0) == nil
				}
			}))
			cmd := program("--server", l.url, "lock", "/l", "--", "sh", "-c", script)
			lines := start(t, cmd)
			for range 3 {
				line, err := lines.ReadString('\n')
				pid, bad := strconv.Atoi(strings.TrimSpace(line))
				if err != nil || bad != nil {
					t.Fatalf("%q: %v", line, err)
				}
				pids <- pid
			}
			must.OK(t, cmd.Process.Signal(sig))
			for range 3 {
				if <-outlived {
					t.Error("the lock was given back while a process ran")
				}
			}
			_ = cmd.Wait()
		})
	}
}

// start starts a program that ends with the test, and has its output.
func start(t *testing.T, cmd *exec.Cmd) *bufio.Reader {
	t.Helper()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	must.OK(t, err)
	return bufio.NewReader(out)
}

// TestSupervisorKilled: the parent stops the processes that a killed supervisor leaves.
func TestSupervisorKilled(t *testing.T) {
	cmd := program("--server", newLocked(t).url, "lock", "/l", "--", "sh", "-c", "sleep 1000 & kill -9 $PPID; wait")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if _, err := io.Copy(io.Discard, start(t, cmd)); err != nil { // to the end of all that has it
		t.Fatal(err)
	}
	_ = cmd.Wait()
	if cmd.ProcessState.ExitCode() != cli.ExitError || !strings.Contains(stderr.String(), "was killed") {
		t.Errorf("%v, stderr %q", cmd.ProcessState, stderr.String())
	}
}

// TestNotRenewed: a command that ignores SIGTERM has ended before the lease has. That leaves
// a tenth of the lease, so a busy machine gets longer ones.
func TestNotRenewed(t *testing.T) {
	for _, ttl := range []string{"5s", "15s", "45s"} {
		l := newLocked(t)
		on := map[string]func(){"silence": func() { l.silent.Store(true) }}
		code, stdout, stderr := l.run(t, on, "lock", "--ttl", ttl, "/l", "--", "sh", "-c", "trap '' TERM; echo silence; while :; do sleep 0.1; done")
		if l.freed.Load() != 1 { // a session that is over gives nothing back
			continue
		}
		if code != 128+int(syscall.SIGKILL) || stdout != "silence\n" || !strings.Contains(stderr, "before the lock expires") {
			t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
		}
		return
	}
	t.Error("the command ended after the lease")
}

// TestHangup: a leader whose terminal closes resigns, although it is told twice.
func TestHangup(t *testing.T) {
	l := newLocked(t)
	cmd := program("--server", l.url, "elect", "/l", "x")
	if line, err := start(t, cmd).ReadString('\n'); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	l.onEnd.Store(new(func() { _ = cmd.Process.Signal(syscall.SIGHUP) }))
	must.OK(t, cmd.Process.Signal(syscall.SIGHUP))
	if err := cmd.Wait(); err != nil || l.freed.Load() != 1 || l.ended.Load() != 1 {
		t.Errorf("%v, given back %d times, lease ended %d times", err, l.freed.Load(), l.ended.Load())
	}
}

// TestLeftInTheBackground: a command that ends by itself may leave a daemon, which is
// said.
func TestLeftInTheBackground(t *testing.T) {
	l := newLocked(t)
	code, stdout, stderr := l.run(t, map[string]func(){}, "lock", "/l", "--", "sh", "-c", "sleep 1000 >/dev/null 2>&1 & echo $!")
	pid, err := strconv.Atoi(strings.TrimSpace(stdout))
	if err != nil || code != 0 || !strings.Contains(stderr, "continue without the lock") {
		t.Fatalf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Errorf("the daemon was ended: %v", err)
	}
}

// typing is kvorum lock with a shell script on a terminal of its own.
type typing struct {
	t     *testing.T
	cmd   *exec.Cmd
	keys  *os.File
	lines *bufio.Reader
}

func newTyping(t *testing.T, script string) *typing {
	keys, screen := terminal(t)
	cmd := program("--server", newLocked(t).url, "lock", "/l", "--", "sh", "-c", script)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = screen, screen, screen
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must.OK(t, cmd.Start())
	screen.Close()
	return &typing{t: t, cmd: cmd, keys: keys, lines: bufio.NewReader(keys)}
}

// expect reads up to a line that ends like that.
func (y *typing) expect(want string) {
	y.t.Helper()
	for {
		line, err := y.lines.ReadString('\n')
		if err != nil {
			y.t.Fatalf("no %q: %v", want, err)
		}
		if strings.HasSuffix(strings.TrimSpace(line), want) {
			return
		}
	}
}

func (y *typing) ended() syscall.WaitStatus {
	_, _ = io.Copy(io.Discard, y.lines)
	_ = y.cmd.Wait()
	return y.cmd.ProcessState.Sys().(syscall.WaitStatus)
}

// TestTerminal: what is typed is the command's, Ctrl-C as well; a signal to kvorum
// alone ends the command.
func TestTerminal(t *testing.T) {
	y := newTyping(t, "trap 'echo interrupted; sleep 1.5; echo goes on' INT; trap 'exit 7' TERM; read line; echo read $line; while :; do sleep 0.1; done")
	fmt.Fprintln(y.keys, "a line")
	y.expect("read a line")
	fmt.Fprint(y.keys, "\x03")
	y.expect("goes on") // longer than kvorum thinks about whom the key was meant for
	fmt.Fprint(y.keys, "\x03")
	y.expect("interrupted")
	// One that comes before kvorum has taken the one that was typed is the same signal to it.
	again := time.AfterFunc(3*time.Second, func() { _ = y.cmd.Process.Signal(syscall.SIGINT) })
	defer again.Stop()
	must.OK(t, y.cmd.Process.Signal(syscall.SIGINT))
	if status := y.ended(); status.ExitStatus() != 7 {
		t.Errorf("%v", y.cmd.ProcessState)
	}
}

// TestInterrupted: a command that Ctrl-C ends takes kvorum with it, as a script around
// it has to see.
func TestInterrupted(t *testing.T) {
	// A shell that is just starting a program goes on until that has ended.
	y := newTyping(t, "sleep 1000 & echo ready; wait")
	y.expect("ready")
	fmt.Fprint(y.keys, "\x03")
	if status := y.ended(); status.Signal() != syscall.SIGINT {
		t.Errorf("%v", y.cmd.ProcessState)
	}
}

// TestWhoHasIt: waiting and refusing say who has the lock, and so does --list.
func TestWhoHasIt(t *testing.T) {
	l := newLocked(t)
	l.another.Store(true)
	code, _, stderr := l.run(t, map[string]func(){}, "lock", "--wait", "4s", "/l", "--", "echo", "it ran")
	if code != cli.ExitNo || !strings.Contains(stderr, "waiting for /l: held by a b") || !strings.Contains(stderr, "a b holds /l") {
		t.Errorf("exit code %d, stderr %q", code, stderr)
	}
}
