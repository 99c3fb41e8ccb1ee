package svc

import (
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// slackNanos is the timer slack: how much later than requested the kernel may wake a thread. It is raised because Go's
	// monitor thread (sysmon) repeatedly sleeps for only 20 µs. Those wakeups cost a loaded node much CPU time where timers are
	// expensive, as on many virtual machines.
	slackNanos      = 300_000
	usualSlackNanos = 50_000
	slackTried      = "_KVORUM_TIMER_SLACK" // set in the environment of the re-executed program
)

// allowSlack raises the kernel's timer slack, and re-executes the program in the same process. Re-executing is necessary because
// Go's monitor thread starts before any of our code, and keeps the slack that it started with. allowSlack does nothing if
// somebody has chosen another slack, such as with systemd's TimerSlackNSec=.
func allowSlack() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tried := os.Getenv(slackTried) != ""
	_ = os.Unsetenv(slackTried)
	if now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); tried || err != nil || now != usualSlackNanos {
		return
	}
	program, err := os.Executable()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, slackNanos, 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(program, os.Args, append(os.Environ(), slackTried+"=1")) // returns only if it fails
}
