// Package memfile reads the write-ahead file of a Badger memtable. Badger itself can only replay
// such a file into an open database.
package memfile

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math"
)

// A file is a header followed by records:
//
//	meta(1), user meta(1), key length, value length, expiry (uvarints), key, value, CRC-32C(4)
//
// The last 8 bytes of a key are math.MaxUint64 minus the key's version.
const (
	headerBytes  = 20
	versionBytes = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Record is one version of a key.
type Record struct {
	Key     []byte // points into the file
	Version uint64
	Size    int // the record's size in the file
}

// Records iterates over the records of a file, up to the first incomplete or damaged one.
func Records(file []byte) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for rest := file[min(headerBytes, len(file)):]; ; {
			r, ok := decode(rest)
			if !ok || !yield(r) {
				return
			}
			rest = rest[r.Size:]
		}
	}
}

func decode(b []byte) (r Record, ok bool) {
	at := min(2, len(b))
	var keyBytes, valueBytes, expiry uint64
	for _, field := range []*uint64{&keyBytes, &valueBytes, &expiry} {
		var n int
		*field, n = binary.Uvarint(b[at:])
		if n <= 0 {
			return r, false
		}
		at += n
	}
	left := uint64(len(b) - at)
	if keyBytes <= versionBytes || max(keyBytes, valueBytes) > left || keyBytes+valueBytes+crc32.Size > left {
		return r, false
	}
	version, end := at+int(keyBytes)-versionBytes, at+int(keyBytes+valueBytes)
	r = Record{Key: b[at:version], Version: math.MaxUint64 - binary.BigEndian.Uint64(b[version:]), Size: end + crc32.Size}
	return r, crc32.Checksum(b[:end], castagnoli) == binary.BigEndian.Uint32(b[end:])
}
