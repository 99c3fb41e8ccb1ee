package filesync

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// mounted reports whether a path is a mount point, such as /etc/hosts in a container. It reports false if that cannot be
// determined; the rename or removal of the file then detects a mount point.
func mounted(path string) bool {
	is, err := mountinfo.Mounted(path)
	return is && err == nil
}

func checkAccess(path string) error {
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS); err != nil {
		return fmt.Errorf("cannot write to %q: %w", path, err)
	}
	return nil
}

// isMountPoint reports whether a rename or removal failed because its target is a mount point.
func isMountPoint(err error) bool { return errors.Is(err, syscall.EBUSY) }

// replace moves temp to target. A mount point cannot be replaced by a rename, so its content is overwritten instead. temp remains
// until the new content is durable, so that the call can be repeated after a crash.
func replace(root *os.Root, temp, target string) error {
	if err := root.Rename(temp, target); !isMountPoint(err) {
		return err
	}
	if err := overwrite(root, temp, target); err != nil {
		return fmt.Errorf("%s is a mount point: %w", filepath.Join(root.Name(), target), err)
	}
	return root.Remove(temp)
}

// overwrite gives target the owner, mode and content of temp. It first extends the file, so that a full disk leaves the old
// content intact. It truncates the file last, so that readers never find it empty.
func overwrite(root *os.Root, temp, target string) error {
	data, readErr := root.ReadFile(temp)
	want, statErr := root.Stat(temp)
	if err := errors.Join(readErr, statErr); err != nil {
		return err
	}
	f, err := root.OpenFile(target, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	have, err := f.Stat()
	if err != nil {
		return err
	}
	if w, h := want.Sys().(*syscall.Stat_t), have.Sys().(*syscall.Stat_t); w.Uid != h.Uid || w.Gid != h.Gid {
		err = f.Chown(int(w.Uid), int(w.Gid))
	}
	if err == nil && want.Mode() != have.Mode() {
		err = f.Chmod(want.Mode())
	}
	if err != nil {
		return err
	}
	common := min(have.Size(), int64(len(data)))
	if _, err := f.WriteAt(data[common:], common); err != nil {
		return errors.Join(err, f.Truncate(have.Size()))
	}
	if _, err := f.Write(data[:common]); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}
