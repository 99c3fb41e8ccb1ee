package stored

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/kvorum/kvorum/internal/core/store"
)

// This file encodes the values of most state keys:
//
//	crc32c 4 | format 1 | words, 8 each | tail
//
// A word is a 64-bit integer, and the tail is any bytes that follow the words. The checksum covers the state key and everything
// after the checksum. The package that owns a state key decides how many words its row has, what they mean, and whether the row
// has a tail.

const (
	rowFormat = 1
	// RowHeaderBytes is the size of a row without words and tail.
	RowHeaderBytes = 4 + 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of a value together with its key or another identifier, so that a value under the wrong key fails
// the check.
func Checksum(id, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(id, castagnoli), castagnoli, value)
}

// AppendRow appends an encoded row to b.
func AppendRow(b, stateKey, tail []byte, words ...uint64) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, rowFormat)
	for _, w := range words {
		b = binary.BigEndian.AppendUint64(b, w)
	}
	b = append(b, tail...)
	binary.BigEndian.PutUint32(b[start:], Checksum(stateKey, b[start+4:]))
	return b
}

// DecodeRow verifies the encoded row b, fills words with its integers, and sets tail to the remaining bytes. If tail is nil, no
// bytes may remain.
func DecodeRow(stateKey, b []byte, words []uint64, tail *[]byte) error {
	if len(b) < RowHeaderBytes || binary.BigEndian.Uint32(b) != Checksum(stateKey, b[4:]) {
		return fmt.Errorf("%w: row %q", store.ErrCorrupt, stateKey)
	}
	if b[4] != rowFormat {
		return fmt.Errorf("mvcc: row %q has format %d, this program supports %d: upgrade it", stateKey, b[4], rowFormat)
	}
	n := RowHeaderBytes + 8*len(words)
	if len(b) < n || (len(b) > n && tail == nil) {
		return fmt.Errorf("%w: row %q has %d bytes", store.ErrCorrupt, stateKey, len(b))
	}
	for i := range words {
		words[i] = binary.BigEndian.Uint64(b[RowHeaderBytes+8*i:])
	}
	if tail != nil {
		*tail = b[n:]
	}
	return nil
}

// GetRow reads a row as DecodeRow does, if it exists.
func GetRow(view store.View, stateKey []byte, words []uint64, tail *[]byte) (found bool, err error) {
	b, err := view.Get(stateKey)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, DecodeRow(stateKey, b, words, tail)
}

// ScanRows decodes each row in [lower, upper) in order and calls fn, until that returns false or fails.
func ScanRows(view store.View, lower, upper []byte, words []uint64, tail *[]byte, fn func(stateKey []byte) (bool, error)) error {
	it := view.Scan(lower, upper, false)
	defer it.Close()
	for it.Next() {
		b := it.Value()
		if err := it.Err(); err != nil {
			return err
		}
		if err := DecodeRow(it.Key(), b, words, tail); err != nil {
			return err
		}
		if goOn, err := fn(it.Key()); err != nil || !goOn {
			return err
		}
	}
	return it.Err()
}
