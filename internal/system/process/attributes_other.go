//go:build !linux

package process

import "syscall"

// Attributes are empty: only Linux can signal a child when its parent dies.
func Attributes(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
