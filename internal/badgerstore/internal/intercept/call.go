//go:build linux && (amd64 || arm64)

package intercept

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Call is a system call that is about to change a file.
type Call struct {
	Op   string // write, sync, truncate, rename or unlink
	Path string // empty if unknown
}

var ops = map[uint32]string{
	unix.SYS_WRITE: "write", unix.SYS_PWRITE64: "write",
	unix.SYS_FSYNC: "sync", unix.SYS_FDATASYNC: "sync", unix.SYS_MSYNC: "sync",
	unix.SYS_FTRUNCATE: "truncate",
	unix.SYS_RENAMEAT:  "rename", unix.SYS_RENAMEAT2: "rename",
	unix.SYS_UNLINKAT: "unlink",
}

func (n *notification) call() Call {
	c := Call{Op: ops[n.number]}
	switch {
	case n.number == unix.SYS_MSYNC:
		c.Path = mappedPath(n.args[0])
	case c.Op == "rename" || c.Op == "unlink":
		c.Path = unix.ByteSliceToString(memory(n.args[1], unix.PathMax))
		if !filepath.IsAbs(c.Path) {
			c.Path = filepath.Join(descriptorPath(n.args[0]), c.Path)
		}
	default:
		c.Path = descriptorPath(n.args[0])
	}
	return c
}

func descriptorPath(fd uint64) string {
	path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", fd)) // empty if unknown
	return path
}

func mappedPath(address uint64) string {
	f, err := os.Open("/proc/self/maps")
	if err != nil {
		return ""
	}
	defer f.Close()
	prefix := fmt.Sprintf("%x-", address)
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if head, path, ok := strings.Cut(lines.Text(), "/"); ok && strings.HasPrefix(head, prefix) {
			return "/" + path
		}
	}
	return ""
}

// memory copies up to size bytes of this process's memory.
func memory(address, size uint64) []byte {
	f, err := os.Open("/proc/self/mem")
	if err != nil {
		return nil
	}
	defer f.Close()
	b := make([]byte, size)
	n, _ := f.ReadAt(b, int64(address)) // short at the end of a mapping
	return b[:n]
}
