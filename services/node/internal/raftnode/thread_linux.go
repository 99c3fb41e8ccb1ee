package raftnode

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
)

func thisThread() int64 { return int64(syscall.Gettid()) }

// waitsInKernel reports whether a thread is blocked in a system call, other than the calls in which Go's scheduler waits. It
// returns true if that cannot be determined.
func waitsInKernel(thread int64) bool {
	state, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/syscall", thread))
	if err != nil {
		return true
	}
	call, _, _ := strings.Cut(strings.TrimSpace(string(state)), " ")
	switch call {
	case "running", strconv.Itoa(syscall.SYS_FUTEX), strconv.Itoa(syscall.SYS_EPOLL_PWAIT):
		return false // runnable, or the goroutine has moved to another thread
	}
	return true
}
