package backup

import (
	"bufio"
	"errors"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// File is a new backup that appears under its name once it is whole and on the disk.
type File struct {
	*Writer
	f   *atomicfile.File
	buf *bufio.Writer
	// replaces: a file of that name may exist.
	replaces bool
}

// Create begins a file, which must not exist. Call Abandon in the end.
func Create(path string) (*File, error) {
	if err := atomicfile.CheckNew(path); err != nil {
		return nil, err
	}
	f, err := atomicfile.Create(path)
	if err != nil {
		return nil, err
	}
	b := &File{f: f, buf: bufio.NewWriterSize(f, writeBufferBytes)}
	if b.Writer, err = NewWriter(b.buf); err != nil {
		b.Abandon()
		return nil, err
	}
	return b, nil
}

// Finish completes the file.
func (b *File) Finish() error {
	if err := errors.Join(b.Close(), b.buf.Flush()); err != nil {
		return err
	}
	return b.f.Commit(b.replaces)
}

// Abandon leaves nothing behind, unless the file is finished.
func (b *File) Abandon() { b.f.Abandon() }
