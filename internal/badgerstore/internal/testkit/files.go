package testkit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// Image copies what a process that is killed now leaves behind. Badger may be
// making tables of memtables meanwhile: what it did to the files during the copy
// is told by their names and sizes, and then the copy is made again.
func Image(t *testing.T, dir string) string {
	t.Helper()
	for {
		to := t.TempDir()
		before, err := listing(dir)
		ok(t, err)
		err = copyFiles(to, dir)
		after, err2 := listing(dir)
		ok(t, err2)
		if before != after {
			continue
		}
		ok(t, err)
		return to
	}
}

// listing tells the names and sizes of all files below dir, again and again
// until none disappears on the way.
func listing(dir string) (list string, err error) {
	for {
		list = ""
		err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err == nil && !d.IsDir() {
				list += fmt.Sprintln(path, info.Size())
			}
			return err
		})
		if !errors.Is(err, fs.ErrNotExist) {
			return list, err
		}
	}
}

func copyFiles(to, from string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil || d.IsDir() {
			return errors.Join(err, os.MkdirAll(filepath.Join(to, rel), 0o700))
		}
		return CopyFile(filepath.Join(to, rel), path)
	})
}

// CopyFile copies up to the first hole and keeps the size: Badger makes its
// files large and fills them from the start.
func CopyFile(to, from string) error {
	raw, size, err := Content(from)
	if err != nil {
		return err
	}
	if err := os.WriteFile(to, raw, 0o600); err != nil {
		return err
	}
	return os.Truncate(to, size)
}

// Content is what a file holds before its first hole.
func Content(path string) (raw []byte, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return nil, 0, err
	}
	end, err := unix.Seek(int(f.Fd()), 0, unix.SEEK_HOLE)
	if err != nil {
		return nil, 0, err
	}
	raw = make([]byte, end)
	_, err = f.ReadAt(raw, 0)
	return raw, info.Size(), err
}

func OnlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	ok(t, err)
	if len(found) != 1 {
		t.Fatalf("%d files %s in %s", len(found), pattern, dir)
	}
	return found[0]
}

// Change edits a file in place.
func Change(t *testing.T, path string, at int64, edit func(b []byte)) {
	t.Helper()
	raw, _, err := Content(path)
	ok(t, err)
	edit(raw[min(at, int64(len(raw))):])
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	ok(t, err)
	_, err = f.WriteAt(raw, 0)
	ok(t, errors.Join(err, f.Close()))
}

func FlipIn(t *testing.T, path string, needle []byte) {
	t.Helper()
	Change(t, path, 0, func(b []byte) { b[bytes.Index(b, needle)+3] ^= 1 })
}

// DiskBytes is how much disk the files in dir take whose names match a pattern.
func DiskBytes(t testing.TB, dir, pattern string) (bytes uint64) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no %s in %s: %v", pattern, dir, err)
	}
	for _, path := range paths {
		bytes += datadir.FileBytes(path)
	}
	return bytes
}
