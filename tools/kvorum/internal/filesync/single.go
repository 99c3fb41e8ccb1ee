package filesync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// lockPause is the pause between attempts to lock a file that another process is updating.
const lockPause = 100 * time.Millisecond

// Single is a file that is updated on its own, in a directory that kvorum sync does not own. The update is a single rename, which
// needs no journal. Its state is kept in hidden files in the same directory, which exist only during an update and while a reload
// is due.
type Single struct {
	Path       string // absolute
	Attributes keyfile.FileAttributes
	// Check returns the command that validates a new version of the file. path names that version, in the same directory.
	Check  func(path string) (hook.Command, error)
	Reload hook.Command
}

func (s *Single) sibling(suffix string) string {
	return keyfile.DirStateName + "." + filepath.Base(s.Path) + "." + suffix
}

// Lock creates the file's directory, and waits until no other process is updating the file. It calls waiting once if it has to
// wait.
func (s *Single) Lock(ctx context.Context, waiting func()) (unlock func(), err error) {
	dir := filepath.Dir(s.Path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, s.sibling("lock"))
	for waiting = sync.OnceFunc(waiting); ; {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
		if err != nil {
			return nil, fmt.Errorf("cannot write %s: %w", s.Path, err)
		}
		// The lock's previous holder removes the lock file, possibly after it was opened here. So check that the path still
		// refers to the opened file.
		if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil && isAt(f, path) {
			_ = os.Remove(filepath.Join(dir, s.sibling("new"))) // left behind by a killed process
			return func() { _, _ = os.Remove(path), f.Close() }, nil
		}
		f.Close()
		if err != nil && !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("cannot lock %s: %w", path, err)
		}
		waiting()
		if !wait.Sleep(ctx, lockPause) {
			return nil, ctx.Err()
		}
	}
}

// Write installs data unless the file already has it. If there is a reload command, it first records that a reload is due. A
// symbolic link at Path is replaced, not written through. The caller must hold the lock.
func (s *Single) Write(ctx context.Context, data []byte) (written bool, err error) {
	root, err := os.OpenRoot(filepath.Dir(s.Path))
	if err != nil {
		return false, err
	}
	defer root.Close()
	old, err := os.Stat(s.Path)
	if err == nil && !old.Mode().IsRegular() {
		return false, fmt.Errorf("%s is not a regular file", s.Path)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if s.Holds(data) {
		return false, nil
	}
	err = s.install(ctx, root, data, old)
	return err == nil, err
}

// Holds reports whether the file has this content, and the mode and owner that it should have.
func (s *Single) Holds(data []byte) bool {
	info, err := os.Stat(s.Path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(data)) || !s.Attributes.Match(info) {
		return false
	}
	content, err := os.ReadFile(s.Path)
	return err == nil && string(content) == string(data)
}

func (s *Single) install(ctx context.Context, root *os.Root, data []byte, old fs.FileInfo) error {
	temp := s.sibling("new")
	defer func() { _ = root.Remove(temp) }() // it is gone after a success
	f, err := s.Attributes.Create(root, temp, data, old)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", s.Path, err)
	}
	check, err := s.Check(filepath.Join(root.Name(), temp))
	if err == nil {
		err = check.Run(ctx)
	}
	if err == nil && s.Reload.Line != "" {
		err = s.markReloadDue(root)
	}
	if err == nil {
		err = replace(root, temp, filepath.Base(s.Path))
	}
	if err != nil {
		return err
	}
	return syncPath(root, ".")
}

func (s *Single) markReloadDue(root *os.Root) error {
	f, err := root.OpenFile(s.sibling("reload"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(f.Close(), syncPath(root, "."))
}

// ReloadIfDue runs the reload that a Write has made due, in this process or an earlier one. It is
// not interrupted by ctx: a program must not be left half reloaded. The caller holds the lock.
func (s *Single) ReloadIfDue(ctx context.Context) error {
	marker := filepath.Join(filepath.Dir(s.Path), s.sibling("reload"))
	_, err := os.Lstat(marker)
	if err == nil {
		if err := s.Reload.Run(context.WithoutCancel(ctx)); err != nil {
			return err
		}
		err = os.Remove(marker)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
