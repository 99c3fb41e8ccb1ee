package backup

import (
	"bufio"
	"errors"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// File is a new backup file. It appears under its name only once it is complete and durable.
type File struct {
	*Writer
	f   *atomicfile.File
	buf *bufio.Writer
	// replaces allows Finish to replace an existing file.
	replaces bool
}

// Create starts a backup file, which must not exist. Always call Abandon afterwards, even after Finish.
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

// Abandon removes the temporary file. It has no effect after a successful Finish.
func (b *File) Abandon() { b.f.Abandon() }
