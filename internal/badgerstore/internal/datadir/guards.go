package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// minDescriptors is how many files the process must be able to open: Badger keeps
// every table open and mapped.
const minDescriptors = 1024

// DirLock is held as long as a process has the data directory open.
type DirLock struct{ File *os.File }

func LockDir(dir string) (*DirLock, error) {
	f, err := os.OpenFile(filepath.Join(dir, "LOCK"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("badgerstore: lock the data directory: %w", err)
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return &DirLock{f}, nil
	}
	f.Close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: %s: stop the other process, or give this node a directory of its own", ErrInUse, dir)
	}
	return nil, fmt.Errorf("badgerstore: lock the data directory %s: %w", dir, err)
}

func (l *DirLock) Release() error { return l.File.Close() }

// CheckMapping refuses a file system whose files cannot be memory-mapped as Badger requires, such as some FUSE, 9p and network
// mounts. Without this check, Badger's own error would look like corruption.
func CheckMapping(f *os.File) error {
	page, err := unix.Mmap(int(f.Fd()), 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("%w: %s: %w: keep the data on a local disk (ext4, XFS, btrfs), or mount the file system with mmap support (FUSE: without direct_io; 9p: cache=mmap)",
			ErrNoMapping, filepath.Dir(f.Name()), err)
	}
	return unix.Munmap(page)
}

// CheckDescriptors raises the soft limit of open files to the hard one.
func CheckDescriptors() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("badgerstore: read the open file limit: %w", err)
	}
	if limit.Cur < limit.Max {
		raised := unix.Rlimit{Cur: limit.Max, Max: limit.Max}
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &raised); err == nil {
			limit = raised
		}
	}
	return descriptorsEnough(limit)
}

func descriptorsEnough(limit unix.Rlimit) error {
	if limit.Cur < minDescriptors {
		return fmt.Errorf("%w: %d, at least %d are needed: raise it (ulimit -n, LimitNOFILE=, or ulimits: in a container)",
			ErrDescriptors, limit.Cur, minDescriptors)
	}
	return nil
}

// FileBytes is how much disk a file takes, without its holes. It is 0 for a missing file.
func FileBytes(path string) uint64 {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return 0
	}
	return uint64(st.Blocks) * 512
}
