package input

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// This file reads small text files in the encodings that editors and shells produce:
// UTF-8 with or without a byte-order mark, and UTF-16 with one. Passwords, secrets, keys, certificates
// and settings all go through it, so errors never quote the content.

// FileBytesMax limits the size of a file.
const FileBytesMax = 1 << 20

// ReadTextFile returns the content of a file in UTF-8, without a byte-order mark.
func ReadTextFile(path string) ([]byte, error) {
	raw, err := ReadRawFile(path)
	if err != nil {
		return nil, err
	}
	text, err := DecodeText(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadRawFile returns the bytes of a file, which may be a pipe.
func ReadRawFile(path string) ([]byte, error) { return ReadRawFileUpTo(path, FileBytesMax) }

// ReadRawFileUpTo is ReadRawFile with another limit than FileBytesMax.
func ReadRawFileUpTo(path string, maxBytes int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory, not a file (Docker creates a directory if the file to mount is missing)", path)
	}
	raw, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err == nil && int64(len(raw)) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxBytes)
	}
	return raw, err
}

// DecodeText removes a byte-order mark, and converts UTF-16 that has one to UTF-8. Other bytes pass unchanged, even if they are not
// valid UTF-8. It fails for NUL and U+FFFD, which other encodings and damaged text leave behind, but still returns the text.
func DecodeText(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	for _, character := range []rune{0, utf8.RuneError} {
		if before, _, found := bytes.Cut(text, []byte(string(character))); found {
			return text, fmt.Errorf("line %d has the character %U, a sign of another encoding: save the file as UTF-8, without that character",
				bytes.Count(before, []byte("\n"))+1, character)
		}
	}
	return text, err
}
