package client

import (
	"syscall"
	"time"
	"unsafe"
)

// uptime returns the time since the machine booted, including time in suspension. It reads CLOCK_BOOTTIME, which all Linux
// versions that Go supports provide. Go's own monotonic clock stands still while the machine is suspended.
func uptime() time.Duration {
	const bootTime = 7
	var t syscall.Timespec
	if _, _, e := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, bootTime, uintptr(unsafe.Pointer(&t)), 0); e != 0 {
		// A sandbox that refuses this system call refuses it every time, so the results of the two clocks are never mixed.
		return awake()
	}
	return time.Duration(t.Nano())
}
