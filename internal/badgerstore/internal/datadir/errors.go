package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Errors of Open. Each is wrapped in a text that names the directory.
var (
	// ErrInUse: another process has the directory open.
	ErrInUse = errors.New("badgerstore: directory is in use by another process")
	// ErrOtherNode: the directory belongs to another member of the cluster.
	ErrOtherNode = errors.New("badgerstore: directory belongs to another node")
	// ErrOtherCluster: the directory belongs to another cluster.
	ErrOtherCluster = errors.New("badgerstore: directory belongs to another cluster")
	// ErrNewerFormat: a newer version of the program wrote the directory.
	ErrNewerFormat = errors.New("badgerstore: directory was written by a newer version")
	// ErrFailed: after a storage error, the state accepts no more writes, and cannot be read as a whole.
	ErrFailed = errors.New("badgerstore: the state accepts no more writes after an error")
	// ErrNoSpace: the disk is too full to start.
	ErrNoSpace = errors.New("badgerstore: not enough free disk space")
	// ErrNotClosed: Badger may still be running in this process, and may still write to the directory. Close returns this error
	// too.
	ErrNotClosed = errors.New("badgerstore: not closed")
	// ErrNoMapping: the file system cannot hold a database.
	ErrNoMapping = errors.New("badgerstore: the file system does not support shared memory maps (mmap)")
	// ErrDescriptors: the process may open too few files.
	ErrDescriptors = errors.New("badgerstore: the open file limit is too low")
)

// Corruptf returns an error that wraps store.ErrCorrupt and names dir.
func Corruptf(dir, format string, args ...any) error {
	return fmt.Errorf("badgerstore: %s: %s: %w", dir, fmt.Sprintf(format, args...), store.ErrCorrupt)
}

// systemErrors are all errors of system calls. They come from the environment or the disk, and say nothing about the contents of
// a file: an unreachable path or a single failed read does not mean that the data is corrupt.
var systemErrors = func() (all []unix.Errno) {
	for e := range unix.Errno(256) {
		if unix.ErrnoName(e) != "" {
			all = append(all, e)
		}
	}
	return all
}()

// Unreadable classifies an error from reading files in dir that should be readable. The result wraps store.ErrCorrupt, unless a
// system call has failed or space is lacking.
func Unreadable(dir string, err error) error {
	if errors.Is(err, ErrNoSpace) {
		return err
	}
	if isAny(err, systemErrors...) {
		return fmt.Errorf("badgerstore: read %s: %w", dir, err)
	}
	return Corruptf(dir, "%v", err)
}

// Missing classifies an error about a file or directory that must exist. The result wraps store.ErrCorrupt only if the parent
// directory is reachable and has no such entry. A symbolic link to a file system that is not mounted counts as an entry.
func Missing(path, what string, err error) error {
	dir := filepath.Dir(path)
	if _, parent := os.Stat(dir); parent == nil && Absent(path) {
		return fmt.Errorf("%w: %w", Corruptf(dir, "%s is missing", what), err)
	}
	return fmt.Errorf("badgerstore: %s cannot be reached: %w", what, err)
}

// Absent reports whether a path has no directory entry. It is false for a dangling symbolic link.
func Absent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Guard recovers from a panic and sets *err to a corruption error. Callers defer it, because Badger panics on corrupt files.
func Guard(dir string, err *error) {
	if r := recover(); r != nil {
		*err = Corruptf(dir, "the files are corrupt: %v", FirstLine(r))
	}
}

func FirstLine(r any) string {
	const most = 200
	text := fmt.Sprint(r)
	for i, c := range text {
		if (c == '\n' && i > 0) || i >= most {
			return text[:i]
		}
	}
	return text
}

// IsDiskError reports whether err is a read or write that the disk has failed.
func IsDiskError(err error) bool { return isAny(err, unix.EIO, disk.Damaged, unix.EBADMSG) }

// IsFatal reports whether background work must not be retried after err: the files are corrupt,
// the disk has failed, or the kernel has made the file system read-only. A lack of space, memory or
// file descriptors can pass, and is not fatal.
func IsFatal(err error) bool {
	return errors.Is(err, store.ErrCorrupt) || IsDiskError(err) || isAny(err, unix.EROFS)
}

// isAny reports whether err is one of the given system errors. It also searches the text of err, because Badger does not wrap
// most errors.
func isAny(err error, numbers ...unix.Errno) bool {
	return err != nil && slices.ContainsFunc(numbers, func(e unix.Errno) bool {
		return errors.Is(err, e) || strings.Contains(err.Error(), e.Error())
	})
}
