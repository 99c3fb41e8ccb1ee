package etcddb

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
)

// File is a new snapshot of etcd. Add takes the pages of a backup. Etcd is compacted at the
// revision of the first page; later events stay its history.
type File struct {
	writer
	path string // "": it has no name
	f    *os.File
}

// Create begins a file, which must not exist, and appears once it is whole. Call Abandon in
// the end.
func Create(path string) (*File, error) {
	if path == "" {
		return nil, errors.New("the file name is empty")
	}
	if _, err := os.Lstat(path); err == nil {
		return nil, fmt.Errorf("%s already exists: choose a new file name", path)
	}
	b, err := create(filepath.Dir(path), path)
	var e *fs.PathError
	if errors.As(err, &e) { // of the temporary file
		err = &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	return b, err
}

// Temporary begins a file in a folder for Content alone. It ends with the process, however
// that ends.
func Temporary(dir string) (*File, error) {
	b, err := create(dir, "")
	if err == nil {
		_ = os.Remove(b.f.Name()) // where names cannot be taken from open files, Abandon does it
	}
	return b, err
}

func create(dir, path string) (*File, error) {
	f, err := os.CreateTemp(dir, ".kvorum-etcd-*")
	if err != nil {
		return nil, err
	}
	b := &File{path: path, f: f}
	// Nothing has to be on the disk before all of it is.
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, FreelistType: bbolt.FreelistMapType})
	if err == nil {
		err = b.begin(db, dir)
	}
	if err != nil {
		b.Abandon()
		return nil, err
	}
	return b, nil
}

// Finish completes the file, and returns the revision that etcd will have.
func (b *File) Finish() (revision int64, err error) {
	size, err := b.end()
	if err != nil {
		return 0, err
	}
	if err := b.seal(size); err != nil || b.path == "" {
		return b.revision, err
	}
	if err := errors.Join(b.f.Sync(), b.f.Close()); err != nil {
		return 0, err
	}
	if err := os.Rename(b.f.Name(), b.path); err != nil {
		return 0, err
	}
	return b.revision, syncDir(filepath.Dir(b.path))
}

// Abandon leaves nothing behind, unless the file is finished.
func (b *File) Abandon() {
	b.stop()
	_ = b.f.Close()
	_ = os.Remove(b.f.Name())
}

// seal cuts off what bbolt has allocated ahead, and appends the checksum.
func (b *File) seal(size int64) error {
	if err := b.f.Truncate(size); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, bufio.NewReaderSize(b.f, 1<<20)); err != nil {
		return err
	}
	_, err := b.f.Write(sum.Sum(nil))
	return err
}

// Content is a finished Temporary: the database, its size, and its checksum behind it.
func (b *File) Content() (content io.Reader, size int64, err error) {
	end, err := b.f.Seek(0, io.SeekEnd)
	return io.NewSectionReader(b.f, 0, end), end - sha256.Size, err
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
