// Package atomicfile writes files that appear complete or not at all, even after a power failure.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// File is a temporary file beside its target, readable only by its owner.
type File struct {
	*os.File
	Path string // the target's path; the caller may change its base name before Commit
}

// Create creates a temporary file for the target path. Always call Abandon afterwards, even after Commit.
func Create(path string) (*File, error) {
	f, err := os.CreateTemp(filepath.Dir(path), fmt.Sprintf(".%.60s-*", filepath.Base(path)))
	if err != nil {
		return nil, withPath(path, err)
	}
	return &File{f, path}, nil
}

// Write reports errors with the name of the target.
func (f *File) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, withPath(f.Path, err)
}

// Commit closes the file and durably moves it to its target. Unless replace is set, it fails
// with fs.ErrExist if the target exists.
func (f *File) Commit(replace bool) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return withPath(f.Path, err)
	}
	if err := f.rename(replace); err != nil {
		return err
	}
	// A directory that may be written but not read cannot be synced. The file is in place all the same.
	if err := SyncDir(filepath.Dir(f.Path)); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

func (f *File) rename(replace bool) error {
	if !replace {
		// Prefer a hard link, which never replaces a file. Some file systems do not support links.
		if os.Link(f.Name(), f.Path) == nil {
			return os.Remove(f.Name())
		}
		if err := CheckNew(f.Path); err != nil {
			return err
		}
	}
	return os.Rename(f.Name(), f.Path)
}

// Abandon removes the file, unless it is committed.
func (f *File) Abandon() {
	_ = f.Close()
	_ = os.Remove(f.Name())
}

// WriteNew writes a file that only its owner can read. It fails with fs.ErrExist if path exists.
func WriteNew(path string, data []byte) error {
	if err := CheckNew(path); err != nil {
		return err
	}
	f, err := Create(path)
	if err != nil {
		return err
	}
	defer f.Abandon()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Commit(false)
}

// Replace atomically replaces a file, which must have only one writer. The temporary name is fixed, so crashes leave at most one
// temporary file behind.
func Replace(path string, data []byte) error {
	temp, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	f := &File{temp, path}
	if _, err := f.Write(data); err != nil {
		return errors.Join(err, f.Close())
	}
	return f.Commit(true)
}

// CheckNew fails if path is empty or exists.
func CheckNew(path string) error {
	if path == "" {
		return errors.New("the file name is empty")
	}
	if _, err := os.Lstat(path); err == nil {
		return existsError(path)
	}
	return nil
}

type existsError string

func (e existsError) Error() string { return string(e) + " already exists: choose a new file name" }
func (e existsError) Unwrap() error { return fs.ErrExist }

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// withPath replaces the name of the temporary file in an error.
func withPath(path string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	return err
}
