package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// File is a new backup that appears under its name once it is whole and on the disk.
type File struct {
	*Writer
	path string
	f    *os.File
	buf  *bufio.Writer
	// replaces: a file of that name may exist.
	replaces bool
}

// Create begins a file, which must not exist. Call Abandon in the end.
func Create(path string) (*File, error) {
	if err := absent(path); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return nil, named(path, err)
	}
	b := &File{path: path, f: f, buf: bufio.NewWriterSize(output{f, path}, 64<<10)}
	if b.Writer, err = NewWriter(b.buf); err != nil {
		b.Abandon()
		return nil, err
	}
	return b, nil
}

// output writes to a temporary file. Its errors name the one that this is to become.
type output struct {
	f    *os.File
	path string
}

func (o output) Write(p []byte) (int, error) {
	n, err := o.f.Write(p)
	return n, named(o.path, err)
}

// named gives the error of a file another name.
func named(path string, err error) error {
	var e *fs.PathError
	if errors.As(err, &e) {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	return err
}

func absent(path string) error {
	if path == "" {
		return errors.New("the file name is empty")
	}
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists: choose a new file name", path)
	}
	return nil
}

// Finish completes the file.
func (b *File) Finish() error {
	if err := errors.Join(b.Close(), b.buf.Flush(), b.f.Sync(), b.f.Close()); err != nil {
		return err
	}
	if err := absent(b.path); err != nil && !b.replaces {
		return err
	}
	if err := os.Rename(b.f.Name(), b.path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(b.path))
}

// Abandon leaves nothing behind, unless the file is finished.
func (b *File) Abandon() {
	_ = b.f.Close()
	_ = os.Remove(b.f.Name())
}

// syncDir makes the names in a directory durable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
