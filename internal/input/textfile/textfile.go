// Package textfile reads small text files in the encodings that editors and shells produce:
// UTF-8 with or without a byte-order mark, and UTF-16. Passwords, secrets, keys, certificates
// and settings all go through it, so errors never quote the content.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxBytes limits the size of a file.
const MaxBytes = 1 << 20

// Read returns the content of a file in UTF-8, without a byte-order mark.
func Read(path string) ([]byte, error) {
	raw, err := ReadRaw(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadRaw returns the bytes of a file, which may be a pipe.
func ReadRaw(path string) ([]byte, error) { return ReadRawUpTo(path, MaxBytes) }

// ReadRawUpTo is ReadRaw with another limit than MaxBytes.
func ReadRawUpTo(path string, maxBytes int64) ([]byte, error) {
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

// Decode converts UTF-16 to UTF-8 and removes the byte-order mark. UTF-16 without a mark is
// recognised if it begins with an ASCII character. Other bytes pass unchanged, even if they are
// not valid UTF-8. If UTF-16 is damaged, the error comes with the part that could be decoded.
func Decode(raw []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe, 0, 0}), bytes.HasPrefix(raw, []byte{0, 0, 0xfe, 0xff}):
		return nil, errors.New("the text is in UTF-32: save it as UTF-8")
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe}):
		return fromUTF16(raw[2:], binary.LittleEndian)
	case bytes.HasPrefix(raw, []byte{0xfe, 0xff}):
		return fromUTF16(raw[2:], binary.BigEndian)
	case len(raw) > 1 && raw[0] != 0 && raw[1] == 0:
		return fromUTF16(raw, binary.LittleEndian)
	case len(raw) > 1 && raw[0] == 0 && raw[1] != 0:
		return fromUTF16(raw, binary.BigEndian)
	}
	return bytes.TrimPrefix(raw, []byte("\ufeff")), nil
}

func fromUTF16(raw []byte, order binary.ByteOrder) ([]byte, error) {
	text, damaged := make([]byte, 0, len(raw)/2), len(raw)%2 != 0
	for ; len(raw) >= 2; raw = raw[2:] {
		r := rune(order.Uint16(raw))
		if utf16.IsSurrogate(r) && len(raw) >= 4 {
			if pair := utf16.DecodeRune(r, rune(order.Uint16(raw[2:]))); pair != utf8.RuneError {
				r, raw = pair, raw[2:]
			}
		}
		text, damaged = utf8.AppendRune(text, r), damaged || utf16.IsSurrogate(r)
	}
	if damaged {
		return text, errors.New("the text is truncated or invalid UTF-16: save it as UTF-8")
	}
	return text, nil
}
