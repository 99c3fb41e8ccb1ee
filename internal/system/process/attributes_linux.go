package process

import "syscall"

// Attributes make the kernel send a signal to a child when its parent dies.
func Attributes(death syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: death}
}
