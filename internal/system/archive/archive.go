// Package archive recognises compressed files and archives by their magic numbers. It
// decompresses gzip and names the other formats.
package archive

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
)

// format is a file type that has to be unpacked by another program.
type format struct {
	offset              int
	magic, name, unpack string
}

var formats = []format{
	{0, "\x1f\x8b\x08", "compressed with gzip twice", "gunzip"},
	{0, "PK\x03\x04", "a zip archive", "unzip"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd", "unzstd"},
	{0, "\xfd7zXZ\x00", "compressed with xz", "unxz"},
	{0, "BZh", "compressed with bzip2", "bunzip2"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4", "unlz4"},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive", "7z x"},
	{tarMagicAt, "ustar", "a tar archive", "tar -xf"},
}

const (
	tarMagicAt  = 257
	headerBytes = 512
)

// FormatError reports a file that has to be unpacked first.
type FormatError struct{ format format }

func (e *FormatError) Error() string {
	return fmt.Sprintf("the file is %s: unpack it first with `%s`", e.format.name, e.format.unpack)
}

// Open returns the contents of r, decompressed if it is gzip. For other compression formats and for archives, the error is a
// *FormatError. The callback own gets the first bytes of the contents. If it returns true because they are the caller's own
// format, the contents are never treated as an archive.
func Open(r io.Reader, own func(header []byte) bool) (contents io.Reader, compressed bool, err error) {
	b := bufio.NewReader(r)
	header, _ := b.Peek(headerBytes) // a read error recurs when the contents are read
	compressed = bytes.HasPrefix(header, []byte(formats[0].magic))
	if compressed {
		z, err := gzip.NewReader(b)
		if err != nil {
			return nil, true, damaged(err)
		}
		b = bufio.NewReader(gzipErrors{z})
		header, _ = b.Peek(headerBytes)
	}
	if own(header) {
		return b, compressed, nil
	}
	for _, f := range formats {
		if len(header) > f.offset && bytes.HasPrefix(header[f.offset:], []byte(f.magic)) {
			return nil, compressed, &FormatError{f}
		}
	}
	return b, compressed, nil
}

// gzipErrors keeps a truncated gzip stream from being taken for the end of the contents.
type gzipErrors struct{ io.Reader }

func (z gzipErrors) Read(p []byte) (int, error) {
	n, err := z.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = damaged(err)
	}
	return n, err
}

func damaged(cause error) error {
	return fmt.Errorf("the gzip stream is corrupt or truncated: %s", cause.Error())
}
