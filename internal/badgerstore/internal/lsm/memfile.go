package lsm

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math"
)

// This file reads the write-ahead file of a Badger memtable. Badger itself can only replay
// such a file into an open database.

// A file is a header followed by records:
//
//	meta(1), user meta(1), key length, value length, expiry (uvarints), key, value, CRC-32C(4)
//
// The last 8 bytes of a key are math.MaxUint64 minus the key's version.
const (
	memFileHeaderBytes    = 20
	memRecordVersionBytes = 8
)

// memRecord is one version of a key.
type memRecord struct {
	Key     []byte // points into the file
	Version uint64
	Size    int // the record's size in the file
}

// memRecords iterates over the records of a file, up to the first incomplete or damaged one.
func memRecords(file []byte) iter.Seq[memRecord] {
	return func(yield func(memRecord) bool) {
		for rest := file[min(memFileHeaderBytes, len(file)):]; ; {
			r, ok := decodeMemRecord(rest)
			if !ok || !yield(r) {
				return
			}
			rest = rest[r.Size:]
		}
	}
}

func decodeMemRecord(b []byte) (r memRecord, ok bool) {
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
	if keyBytes <= memRecordVersionBytes || max(keyBytes, valueBytes) > left || keyBytes+valueBytes+crc32.Size > left {
		return r, false
	}
	version, end := at+int(keyBytes)-memRecordVersionBytes, at+int(keyBytes+valueBytes)
	r = memRecord{Key: b[at:version], Version: math.MaxUint64 - binary.BigEndian.Uint64(b[version:]), Size: end + crc32.Size}
	return r, crc32.Checksum(b[:end], castagnoli) == binary.BigEndian.Uint32(b[end:])
}
