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

// File is an etcd snapshot that is being written. Pass the pages of a backup to Add, and then call Finish. The snapshot is
// compacted at the revision of the first page, and the events of later pages become its history. There is one exception: if the
// backup ends while a KeyValue bucket is being deleted or purged, the keys that would be removed are left out, and the snapshot
// is compacted at the last revision.
type File struct {
	writer
	f         *atomicfile.File
	temporary bool
}

// Create starts a snapshot at path, which must not exist. The file appears only when Finish succeeds. Always call Abandon
// afterwards.
func Create(path string) (*File, error) {
	if err := atomicfile.CheckNew(path); err != nil {
		return nil, err
	}
	return create(path)
}

// Temporary starts a snapshot in dir that can be read only through Content. The file disappears even if the process is killed.
func Temporary(dir string) (*File, error) {
	b, err := create(filepath.Join(dir, "kvorum-etcd"))
	if err == nil {
		b.temporary = true
		_ = os.Remove(b.f.Name()) // if an open file cannot be removed, Abandon removes it
	}
	return b, err
}

func create(path string) (*File, error) {
	f, err := atomicfile.Create(path)
	if err != nil {
		return nil, err
	}
	b := &File{f: f}
	// No sync is needed until the whole file is complete.
	options := &bbolt.Options{NoSync: true, NoGrowSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: mappedBytes}
	db, err := bbolt.Open(f.Name(), 0o600, options)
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

// Abandon releases the File's resources, and removes the file unless Finish has committed it.
func (b *File) Abandon() {
	b.stop()
	b.f.Abandon()
}

// seal truncates the space that bbolt has preallocated, and appends the checksum.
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

// Content returns the contents of a finished Temporary file: the database, followed by its checksum. size does not include the
// checksum.
func (b *File) Content() (content io.Reader, size int64, err error) {
	end, err := b.f.Seek(0, io.SeekEnd)
	return io.NewSectionReader(b.f, 0, end), end - sha256.Size, err
}
