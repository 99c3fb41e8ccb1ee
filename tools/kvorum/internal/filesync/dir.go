package filesync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// These paths are relative to the directory that kvorum sync writes.
const (
	statePath   = keyfile.DirStateName
	lockPath    = statePath + "/lock"
	journalPath = statePath + "/journal"
	tempPath    = statePath + "/tmp"    // new files, until they are renamed
	stagedPath  = statePath + "/staged" // a copy of the next output, for the check
)

// dir is a locked directory with its journal.
type dir struct {
	path       string // absolute
	root       *os.Root
	lock       *os.File
	device     uint64 // the device that holds statePath
	attributes keyfile.FileAttributes
	journal    *journal
	// beforeStep is called before each change that is visible in the directory. Tests use it to inject failures.
	beforeStep func() error
}

func openDir(path string, attributes keyfile.FileAttributes) (_ *dir, err error) {
	d := &dir{attributes: attributes, beforeStep: func() error { return nil }}
	if d.path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	if d.root, err = attributes.OpenRoot(d.path); err != nil {
		return nil, err
	}
	if err = d.acquire(); err == nil {
		d.journal, err = readJournal(d.root)
	}
	if err != nil {
		d.close()
		return nil, fmt.Errorf("%s: %w", d.path, err)
	}
	return d, nil
}

func (d *dir) acquire() error {
	if err := d.root.Mkdir(statePath, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := d.root.Lstat(statePath)
	if err != nil {
		return err
	}
	if !info.IsDir() || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a directory owned by this user: run sync as its owner, or change the owner", statePath)
	}
	d.device = deviceOf(info)
	if d.lock, err = d.root.OpenFile(lockPath, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return err
	}
	if err = syscall.Flock(int(d.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.New("another kvorum sync is using this directory")
	} else if err != nil {
		return err
	}
	return syncPath(d.root, ".")
}

// checkLock fails if the directory or its state was removed or replaced since it was locked.
func (d *dir) checkLock() error {
	if !isAt(d.lock, filepath.Join(d.path, lockPath)) {
		return fmt.Errorf("%s: %w", d.path, errLockLost)
	}
	return nil
}

// isAt reports whether path still refers to the open file f.
func isAt(f *os.File, path string) bool {
	open, openErr := f.Stat()
	now, err := os.Stat(path)
	return openErr == nil && err == nil && os.SameFile(open, now)
}

var errLockLost = errors.New("the directory or its " + statePath + " was removed or replaced: start sync again")

func (d *dir) close() {
	if d.journal != nil {
		d.journal.close()
	}
	if d.lock != nil {
		d.lock.Close()
	}
	d.root.Close()
}

func deviceOf(info fs.FileInfo) uint64 {
	return uint64(info.Sys().(*syscall.Stat_t).Dev) //nolint:unconvert // its type depends on the platform
}

func syncPath(root *os.Root, name string) error {
	f, err := root.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
