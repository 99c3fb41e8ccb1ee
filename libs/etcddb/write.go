package etcddb

import (
	"bufio"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// File is a new snapshot of etcd. Add takes the pages of a backup. Etcd is compacted at the
// revision of the first page; later events stay its history. If the deletion or purge of a bucket is
// unfinished at the end, its keys are left out, and etcd is compacted at the last revision.
type File struct {
	writer
	f         *atomicfile.File
	temporary bool
}

// Create begins a file, which must not exist, and appears once it is whole. Call Abandon in
// the end.
func Create(path string) (*File, error) {
	if err := atomicfile.CheckNew(path); err != nil {
		return nil, err
	}
	return create(path)
}

// Temporary begins a file in a folder for Content alone. It ends with the process, however
// that ends.
func Temporary(dir string) (*File, error) {
	b, err := create(filepath.Join(dir, "kvorum-etcd"))
	if err == nil {
		b.temporary = true
		_ = os.Remove(b.f.Name()) // where names cannot be taken from open files, Abandon does it
	}
	return b, err
}

func create(path string) (*File, error) {
	f, err := atomicfile.Create(path)
	if err != nil {
		return nil, err
	}
	b := &File{f: f}
	// Nothing has to be on the disk before all of it is.
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, FreelistType: bbolt.FreelistMapType})
	if err == nil {
		err = b.begin(db, filepath.Dir(path))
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
	if err := b.seal(size); err != nil || b.temporary {
		return b.revision, err
	}
	return b.revision, b.f.Commit(false)
}

// Abandon leaves nothing behind, unless the file is finished.
func (b *File) Abandon() {
	b.stop()
	b.f.Abandon()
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
