//go:build !linux

package supervisor

import "syscall"

// becomeSubreaper does nothing outside Linux, so processes that leave the command's process group cannot be stopped.
func becomeSubreaper() {}

func processAttributes(group bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: group} }

// finished reports whether all processes have exited.
func (j *Job) finished() bool {
	select {
	case <-j.childless:
		return !j.group || syscall.Kill(-j.pid, 0) != nil
	default:
		return false
	}
}

// terminate sends SIGTERM to the command's group, once.
func (j *Job) terminate() {
	if !j.terminated[j.pid] {
		j.terminated[j.pid] = true
		j.signal(syscall.SIGTERM)
		j.signal(syscall.SIGCONT)
	}
}

// signal signals the command's group, or the command where it has none of its own.
func (j *Job) signal(sig syscall.Signal) {
	if j.group {
		_ = syscall.Kill(-j.pid, sig)
	} else if !j.finished() {
		_ = syscall.Kill(j.pid, sig)
	}
}
