//go:build unix

package authority

import (
	"os"
	"syscall"
)

// lock locks the CA's directory against other processes that update replaced.pem or the revocation list.
func (a *Authority) lock() (unlock func(), err error) {
	dir, err := os.Open(a.dir)
	if err != nil {
		return nil, err
	}
	// Ignore errors: some network file systems cannot lock a directory, and a single process can still work there.
	_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	return func() { _ = dir.Close() }, nil
}
