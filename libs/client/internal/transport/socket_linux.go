package transport

import (
	"net"
	"syscall"
	"unsafe"
)

// unacknowledged returns the bytes in the kernel's send queue, or 0 if that is unknown.
func unacknowledged(conn net.Conn) int64 {
	var queued int32
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&queued)))
			})
		}
	}
	return int64(queued)
}
