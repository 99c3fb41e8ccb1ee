package audit

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// appendLines appends to a file and returns how many bytes were written. It opens the file
// each time, so that other programs can rotate it.
func appendLines(path string, lines []byte) (int, error) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(lines)
	// A full disk leaves part of a line, which would corrupt the next record as well.
	if whole := bytes.LastIndexByte(lines[:n], '\n') + 1; whole < n {
		err = errors.Join(err, removeTail(f, n-whole))
	}
	if closeErr := f.Close(); closeErr != nil {
		return 0, errors.Join(err, closeErr) // network file systems report failed writes here
	}
	return n, err
}

// removeTail removes the last n bytes written to f.
func removeTail(f *os.File, n int) error {
	size, err := f.Seek(-int64(n), io.SeekCurrent)
	if err != nil {
		return err
	}
	return f.Truncate(size)
}

// CheckWritable returns an error if the audit log at path could not be opened for writing. It does not create the file. The
// file's directory may be missing if the node will create that directory along with dataDir.
func CheckWritable(path, dataDir string) error {
	switch info, err := os.Stat(path); {
	case err == nil && info.IsDir():
		return unix.EISDIR
	case err == nil:
		return unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	dir, dirErr := filepath.Abs(filepath.Dir(path))
	data, dataErr := filepath.Abs(dataDir)
	err := cmp.Or(dirErr, dataErr, unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK, unix.AT_EACCESS))
	if errors.Is(err, os.ErrNotExist) && strings.HasPrefix(data+"/", dir+"/") {
		return nil
	}
	return err
}
