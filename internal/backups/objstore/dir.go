package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// Dir is the Store in the local directory with that path.
type Dir string

// Path implements Store.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// List implements Store. It includes temporary files and subdirectories.
func (d Dir) List(context.Context) (all []Object, err error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		info, err := os.Stat(d.Path(e.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the backup's writer has removed the file since ReadDir
		} else if err != nil {
			return nil, err
		}
		all = append(all, Object{e.Name(), info.Size()})
	}
	return all, nil
}

// Open implements Store.
func (d Dir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.Path(name))
}

// Create implements Store.
func (d Dir) Create(_ context.Context, name string) (Upload, error) { return CreateFile(d.Path(name)) }

// CreateFile begins a local file that must not exist.
func CreateFile(path string) (Upload, error) {
	if err := atomicfile.CheckNew(path); err != nil {
		return nil, err
	}
	f, err := atomicfile.Create(path)
	if err != nil {
		return nil, err
	}
	return newFile{f}, nil
}

type newFile struct{ *atomicfile.File }

func (f newFile) Commit() error { return f.File.Commit(false) }

// Remove implements Store.
func (d Dir) Remove(_ context.Context, name string) error {
	if err := os.Remove(d.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(string(d))
}

// AbortUploads implements Store. The temporary file for NAME is .NAME-RANDOM.
func (d Dir) AbortUploads(ctx context.Context, match func(string, time.Time) bool) error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		hidden, _, found := strings.CutLast(e.Name(), "-")
		if !found || e.Name()[0] != '.' {
			continue
		}
		if info, failed := e.Info(); failed == nil && match(hidden[1:], info.ModTime()) {
			err = errors.Join(err, d.Remove(ctx, e.Name()))
		}
	}
	return err
}

// Lock implements Store, and creates the directory. It is the same lock as that of backup.OpenDir.
func (d Dir) Lock(context.Context) (Lock, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(string(d))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = ErrLocked
		}
		return nil, errors.Join(fmt.Errorf("%s: %w", d, err), f.Close())
	}
	return dirLock{f}, nil
}

type dirLock struct{ f *os.File }

func (dirLock) Exclusive() bool { return true }
func (l dirLock) Release()      { _ = l.f.Close() }
