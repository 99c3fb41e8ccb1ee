//go:build linux && (amd64 || arm64)

package intercept

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Verdict is what happens to an intercepted system call.
type Verdict int

const (
	// Run executes the call.
	Run Verdict = iota
	// Skip reports success without executing the call. Do not use it for writes, which would report 0 bytes.
	Skip
	// Fail returns EIO. A sequential write first writes half of its data.
	Fail
)

// notification and response are the kernel's seccomp_notif and seccomp_notif_resp.
type (
	notification struct {
		id     uint64
		_      [2]uint32 // pid, flags
		number uint32
		_      [3]uint32 // architecture, instruction pointer
		args   [6]uint64
	}
	response struct {
		id    uint64
		_     int64 // return value
		errno int32
		flags uint32
	}
)

// Start intercepts the system calls that change files, until the process exits, and calls decide for each. The thread that made
// the system call waits meanwhile. Calls of decide run concurrently. System calls that decide itself makes are intercepted too.
func Start(decide func(Call) Verdict) error {
	program, err := filter()
	if err != nil {
		return err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("intercept: prctl: %w", err)
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
		unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})))
	if errno != 0 {
		return fmt.Errorf("intercept: seccomp: %w", errno)
	}
	go func() {
		for {
			if n := new(notification); ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(n)) {
				go respond(listener, n, decide)
			}
		}
	}()
	return nil
}

func respond(listener uintptr, n *notification, decide func(Call) Verdict) {
	r := response{id: n.id}
	switch decide(n.call()) {
	case Run:
		r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	case Fail:
		if n.number == unix.SYS_WRITE {
			_, _ = unix.Writev(int(n.args[0]), [][]byte{memory(n.args[1], n.args[2]/2)}) // the call fails either way
		}
		r.errno = -int32(unix.EIO)
	case Skip:
	}
	ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r))
}

// ioctl receives or answers a seccomp notification. It returns false if a signal has interrupted the intercepted system call,
// which the kernel then restarts.
func ioctl(listener, request uintptr, arg unsafe.Pointer) bool {
	for {
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, request, uintptr(arg)); errno {
		case 0, unix.ENOENT:
			return errno == 0
		case unix.EINTR:
		default:
			panic(errno)
		}
	}
}

// filter returns a seccomp program that intercepts the system calls in ops. It exempts the descriptors that the Go runtime writes
// to while no goroutine can run: standard error and the network poller's eventfd.
func filter() ([]unix.SockFilter, error) {
	r, w, err := os.Pipe() // makes the Go runtime start its network poller
	if err != nil {
		return nil, err
	}
	descriptors, err := os.ReadDir("/proc/self/fd")
	if err := errors.Join(err, r.Close(), w.Close()); err != nil {
		return nil, err
	}
	const (
		load, jumpIfEqual, ret       = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ, unix.BPF_RET
		numberOffset, firstArgOffset = 0, 16
	)
	program := []unix.SockFilter{{Code: load, K: firstArgOffset}}
	returnIf := func(value, action uint32) {
		program = append(program, unix.SockFilter{Code: jumpIfEqual, K: value, Jf: 1}, unix.SockFilter{Code: ret, K: action})
	}
	for _, d := range descriptors {
		if fd, err := strconv.ParseUint(d.Name(), 10, 32); err == nil && (fd <= 2 || descriptorPath(fd) == "anon_inode:[eventfd]") {
			returnIf(uint32(fd), unix.SECCOMP_RET_ALLOW)
		}
	}
	program = append(program, unix.SockFilter{Code: load, K: numberOffset})
	for number := range ops {
		returnIf(number, unix.SECCOMP_RET_USER_NOTIF)
	}
	return append(program, unix.SockFilter{Code: ret, K: unix.SECCOMP_RET_ALLOW}), nil
}
