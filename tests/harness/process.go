package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// Process is a member of a cluster or another program, and may be down. It is killed when the test
// ends, and the end of its log is printed if the test has failed. go test -artifacts keeps the whole log.
type Process struct {
	Name  string
	t     testing.TB
	child *process.Process
}

// NewProcess prepares a process of any program.
func NewProcess(t testing.TB, name, path string, args ...string) *Process {
	return newProcess(t, name, path, args, logDir(t, name))
}

// Background starts a process in a session of its own, with the program, arguments, environment,
// directory and input of cmd.
func Background(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := NewProcess(t, filepath.Base(cmd.Path), cmd.Path, cmd.Args[1:]...)
	p.child.Launch = func(c *exec.Cmd) error {
		c.Env, c.Dir, c.Stdin, c.SysProcAttr.Setsid = cmd.Env, cmd.Dir, cmd.Stdin, true
		return c.Start()
	}
	p.Start()
	return p
}

func newProcess(t testing.TB, name, path string, args []string, dir string) *Process {
	p := &Process{name, t, &process.Process{Path: path, Args: args, LogFile: filepath.Join(dir, name+".log")}}
	t.Cleanup(func() {
		p.saveCoverage()
		p.Kill()
		if t.Failed() {
			t.Logf("%s, last lines of its log:\n%s", name, process.Tail(p.Log(), 25))
		}
	})
	return p
}

// KillWithParent makes Linux kill the command when the test process ends without its cleanup.
func KillWithParent(cmd *exec.Cmd) { cmd.SysProcAttr = process.Attributes(syscall.SIGKILL) }

func (p *Process) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%s: %v", p.Name, err)
	}
}

// Running reports whether the process was started and has not ended.
func (p *Process) Running() bool { return p.child.Running() }

// Start starts the process, again if it was ended before.
func (p *Process) Start() {
	p.t.Helper()
	p.must(p.child.Start())
}

// Kill ends the process as kill -9 does, and waits for that.
func (p *Process) Kill() { p.child.Kill() }

// Signal sends a signal. After a SIGSTOP the process does nothing any more.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	p.must(p.child.Signal(s))
	if s == syscall.SIGSTOP { // its threads stop one after the other
		waittest.Until(p.t, p.Name+" to stop", p.stopped)
	}
}

func (p *Process) stopped() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.child.Pid()))
	return !slices.ContainsFunc(threads, func(path string) bool {
		stat, err := os.ReadFile(path)
		_, state, _ := strings.Cut(string(stat), ") ")
		return err == nil && !strings.HasPrefix(state, "T")
	})
}

// Wait waits for the process to end and returns its exit code, -1 after a signal.
func (p *Process) Wait() int {
	p.t.Helper()
	if !p.child.Wait(patience) {
		p.t.Fatalf("%s does not exit", p.Name)
	}
	return p.child.State().ExitCode()
}

// Stop sends a signal unless the process has ended, lets it continue if it was paused, and returns
// what Wait returns.
func (p *Process) Stop(s os.Signal) int {
	p.t.Helper()
	if p.child.Signal(s) == nil {
		_ = p.child.Signal(syscall.SIGCONT) // it may have exited
	}
	return p.Wait()
}

// Log is what the process has printed.
func (p *Process) Log() string { return p.child.Log() }

// AwaitLog waits until the process has printed a text. The test fails if it exits without that.
func (p *Process) AwaitLog(text string) {
	p.t.Helper()
	waittest.Until(p.t, p.Name+" to print "+text, func() bool { return !p.Running() || strings.Contains(p.Log(), text) })
	if !strings.Contains(p.Log(), text) {
		p.t.Fatalf("%s ended without printing %q", p.Name, text)
	}
}

// Args is the process's command line without the program.
func (p *Process) Args() []string { return slices.Clone(p.child.Args) }

// With adds flags to the command line of the next start; the last of several counts.
func (p *Process) With(flags ...string) { p.child.Args = append(p.Args(), flags...) }

// Without removes a flag and its separate value from the command line of the next start.
func (p *Process) Without(flag string) {
	for i := slices.Index(p.child.Args, flag); i >= 0; i = slices.Index(p.child.Args, flag) {
		p.child.Args = slices.Delete(p.Args(), i, i+2)
	}
}

// Restart kills the process and starts it with more flags.
func (p *Process) Restart(flags ...string) {
	p.t.Helper()
	p.Kill()
	p.With(flags...)
	p.Start()
}

// Terminate sends SIGTERM. The test fails unless the process then exits with success.
func (p *Process) Terminate() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	if p.Wait() != 0 {
		p.t.Fatalf("%s ended with exit code %d", p.Name, p.Wait())
	}
}

// StartAll starts the processes that are down.
func StartAll(all []*Process) {
	for _, p := range all {
		p.Start()
	}
}

// KillAll kills the processes one after the other.
func KillAll(all []*Process) {
	for _, p := range all {
		p.Kill()
	}
}

// Wipe kills nodes and removes their data.
func Wipe(nodes ...*Process) {
	for _, p := range nodes {
		p.Kill()
		p.LoseDisk()
	}
}

// Flag is the value of a flag on the process's command line, the last one, "" without it.
func (p *Process) Flag(name string) (value string) {
	for i, a := range p.child.Args[1:] {
		if p.child.Args[i] == name {
			value = a
		}
	}
	return value
}

// PeakResidentBytes is the most memory that the running process has occupied.
func (p *Process) PeakResidentBytes() int64 {
	p.t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.child.Pid()))
	p.must(err)
	_, line, _ := strings.Cut(string(b), "VmHWM:")
	var kB int64
	_, err = fmt.Sscan(line, &kB)
	p.must(err)
	return kB << 10
}

// ResidentBytes is the memory that the running process occupies.
func (p *Process) ResidentBytes() int64 {
	p.t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.child.Pid()))
	p.must(err)
	var size, resident int64
	_, err = fmt.Sscan(string(b), &size, &resident)
	p.must(err)
	return resident * int64(os.Getpagesize())
}

// LoseDisk removes the data directory of a node that is down.
func (p *Process) LoseDisk() {
	p.t.Helper()
	if p.Running() {
		p.t.Fatalf("%s runs", p.Name)
	}
	p.must(os.RemoveAll(p.Flag("--data-dir")))
}

// Restore kills a node and replaces its data by `kvorum-node restore` with the given backup and flags.
func (p *Process) Restore(args ...string) {
	p.t.Helper()
	Wipe(p)
	restore := []string{"restore", "--name", p.Name, "--data-dir", p.Flag("--data-dir")}
	if peers := p.Flag("--peers"); peers != "" {
		restore = append(restore, "--peers", peers)
	}
	Run(p.t, "kvorum-node", append(restore, args...)...)
}
