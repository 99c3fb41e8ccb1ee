//go:build unix

package authority

import (
	"os"
	"syscall"
)

// lock excludes other processes that update the replaced certificates or the revocation list.
func (a *Authority) lock() (unlock func(), err error) {
	dir, err := os.Open(a.dir)
	if err != nil {
		return nil, err
	}
	// Some network file systems cannot lock a directory. One process at a time can still use them.
	_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	return func() { _ = dir.Close() }, nil
}
