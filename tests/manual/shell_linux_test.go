package manual

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

var patience = flag.Duration("patience", waittest.Timeout, "how long to wait for the output that a page shows")

// columns is the width of the terminals, enough for the table of kvorum status.
const columns = 160

// environment is all that the machines inherit. The timeouts are for a busy host.
var environment = []string{
	"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8", "TZ=UTC",
	"KVORUM_CLI_TIMEOUT=2m", "ETCDCTL_DIAL_TIMEOUT=1m", "ETCDCTL_COMMAND_TIMEOUT=1m",
}

// interpreter evaluates commands that end with a zero byte, and prints a marker with the exit code
// of each. A script fails with its first failed command. It writes to a file, as do the background
// jobs that it starts, so that their output does not mix with that of later commands.
const interpreter = `cd; umask 022; trap : INT; _code=0
_status() { return $1; }
while IFS= read -r -d '' _kind && IFS= read -r -d '' _text; do
	if [ $_kind = script ]; then
		_code=0
		trap '_code=$?; echo "failed: $BASH_COMMAND"' ERR
		eval "$_text" </dev/null >>/var/log/scripts.log 2>&1
		trap - ERR
	else
		_status $_code
		eval "$_text" </dev/null
		_code=$?
	fi
	printf '\036%d\036' $_code
done`

var endMarker = regexp.MustCompile("\036(\\d+)\036")

// shell is bash on a machine, with its output on a terminal.
type shell struct {
	t       *testing.T
	name    string // of the machine
	machine *machine
	group   int // its process group
	input   io.Writer
	typed   string // the last command
	running bool   // its end was not yet seen

	mu     sync.Mutex
	screen string // output that was not yet compared
}

func openShell(t *testing.T, name string, m *machine) *shell {
	t.Helper()
	reader, terminal := openTerminal(t)
	defer terminal.Close()
	// nsenter must outlive Ctrl-C, and the commands must not inherit that it ignores the signal.
	cmd := exec.Command("env", "--ignore-signal=INT",
		"nsenter", "--target", m.pid, "--net", "--mount", "--uts", "--pid=/proc/"+m.pid+"/ns/pid_for_children",
		"env", "--default-signal=INT", "bash", "-c", interpreter)
	cmd.Env, cmd.Stdout, cmd.Stderr = environment, terminal, terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s := &shell{t: t, name: name, machine: m, input: must.In(t).Get(cmd.StdinPipe())}
	must.OK(t, cmd.Start())
	s.group = cmd.Process.Pid
	// Both end when the machine is powered off.
	go cmd.Wait()
	go func() {
		defer reader.Close()
		io.Copy(s, reader)
	}()
	return s
}

// openTerminal returns both ends of a terminal that passes output on unchanged.
func openTerminal(t *testing.T) (reader, terminal *os.File) {
	t.Helper()
	reader, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must.OK(t, err)
	fd := int(reader.Fd())
	must.OK(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must.OK(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: columns}))
	must.OK(t, unix.IoctlSetTermios(fd, unix.TCSETS, &unix.Termios{}))
	number := must.In(t).Get(unix.IoctlGetInt(fd, unix.TIOCGPTN))
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must.OK(t, err)
	return reader, terminal
}

// Write receives the terminal's output.
func (s *shell) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.screen += string(p)
	return len(p), nil
}

// await waits until accept likes the output, and removes that from the screen. code is the
// command's exit code, or empty while it runs.
func (s *shell) await(timeout time.Duration, accept func(output, code string) bool) (output, code string, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	ok = wait.Poll(ctx, 10*time.Millisecond, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		output, code = endMarker.ReplaceAllString(s.screen, ""), ""
		end := endMarker.FindStringSubmatch(s.screen)
		if end != nil {
			code = end[1]
		}
		if !accept(output, code) {
			return false
		}
		s.screen, s.running = "", s.running && end == nil
		return true
	})
	return output, code, ok
}

// start types a command or a script.
func (s *shell) start(kind, text string) {
	s.typed, s.running = strings.TrimSpace(text), true
	must.OK(s.t, must.Err(io.WriteString(s.input, kind+"\x00"+text+"\x00")))
}

// finish waits for the end of the command that is running.
func (s *shell) finish(where string) (output, code string) {
	s.t.Helper()
	output, code, ok := s.await(max(*patience, time.Minute), func(_, code string) bool { return code != "" || !s.running })
	if !ok {
		s.t.Fatalf("%s: on %s, this does not end:\n%s\nIt printed:\n%s\n%s", where, s.name, s.typed, output, s.logs())
	}
	return output, code
}

// run types a command, and waits for its end.
func (s *shell) run(where, command string) (output, code string) {
	s.t.Helper()
	s.start("command", command)
	return s.finish(where)
}

// runScript types commands that must all succeed.
func (s *shell) runScript(where, script string) {
	s.t.Helper()
	s.start("script", script)
	_, code := s.finish(where)
	if code != "0" {
		s.t.Fatalf("%s: on %s, exit code %s of\n%s\n%s", where, s.name, code, strings.TrimSpace(script), s.logs())
	}
}

// logs returns the last lines that the machine's scripts and services wrote.
func (s *shell) logs() string {
	output, _ := exec.Command("nsenter", "--target", s.machine.pid, "--mount", "sh", "-c", "tail -v -n 15 /var/log/*.log").CombinedOutput()
	return string(output)
}

func (s *shell) interrupt() { must.OK(s.t, syscall.Kill(-s.group, syscall.SIGINT)) }
