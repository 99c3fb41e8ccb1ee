package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// becomeSubreaper makes this process inherit orphaned descendants, so that none escapes
// by starting its own process group or session.
func becomeSubreaper() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// processAttributes returns the command's process attributes. With Pdeathsig, the kernel sends SIGTERM to the command if the
// supervisor process is killed, even if the kvorum process that started the supervisor is killed too.
func processAttributes(group bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: group, Pdeathsig: syscall.SIGTERM}
}

// finished reports whether all processes of the job have exited. Each of them descends from a child of this process, so that is
// the case once this process has no children.
func (j *Job) finished() bool {
	select {
	case <-j.childless:
		return true
	default:
		return false
	}
}

// terminate sends SIGTERM once to each process. If a process then starts children to clean up, those children get no SIGTERM
// until they are orphaned.
func (j *Job) terminate() {
	children := j.processes()
	for next := children[os.Getpid()]; len(next) > 0; next = next[1:] {
		if pid := next[0]; !j.terminated[pid] {
			j.terminated[pid] = true
			_ = syscall.Kill(pid, syscall.SIGTERM) // it may have exited
			_ = syscall.Kill(pid, syscall.SIGCONT) // a stopped process cannot handle SIGTERM
			next = append(next, children[pid]...)
		}
	}
}

// signal signals all descendants of this process.
func (j *Job) signal(sig syscall.Signal) {
	children := j.processes()
	for next := children[os.Getpid()]; len(next) > 0; next = next[1:] {
		_ = syscall.Kill(next[0], sig)
		next = append(next, children[next[0]]...)
	}
}

// processes maps each process to its children. Without /proc, only the command or its
// process group is known.
func (j *Job) processes() map[int][]int {
	children := map[int][]int{}
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	if len(paths) == 0 && j.group {
		return map[int][]int{os.Getpid(): {-j.pid}}
	} else if len(paths) == 0 && j.pid != 0 {
		return map[int][]int{os.Getpid(): {j.pid}}
	}
	for _, path := range paths {
		stat, err := os.ReadFile(path)
		if err != nil {
			continue // it has exited
		}
		// The file's format is PID (NAME) STATE PARENT ..., where NAME may contain parentheses.
		var state string
		var parent int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent); err != nil {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		children[parent] = append(children[parent], pid)
	}
	return children
}
