package etcddb

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"

	"github.com/kvorum/kvorum/internal/system/archive"
)

// unpack returns the path of the database in a file. A gzipped file is decompressed into
// dir; remove deletes that copy.
func unpack(path, dir string) (database string, remove func(), err error) {
	remove = func() {}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return path, remove, err
	}
	f, err := os.Open(path)
	if err != nil {
		return "", remove, err
	}
	defer f.Close()
	contents, compressed, err := archive.Open(f, isBolt)
	if err != nil || !compressed {
		return path, remove, err
	}
	r := bufio.NewReader(contents)
	if header, err := r.Peek(bboltMagicAt + len(bboltMagic)); err != nil && !errors.Is(err, io.EOF) {
		return "", remove, err
	} else if !isBolt(header) {
		return "", remove, ErrForeign
	}
	out, err := os.CreateTemp(dir, ".kvorum-snapshot-*")
	if err != nil {
		return "", remove, err
	}
	_, err = io.Copy(out, r)
	return out.Name(), func() { _ = os.Remove(out.Name()) }, errors.Join(err, out.Close())
}

func isBolt(header []byte) bool {
	return len(header) > bboltMagicAt && bytes.HasPrefix(header[bboltMagicAt:], bboltMagic)
}
